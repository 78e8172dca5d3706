/** What a watch has told so far. `since`: when a node that is `away` was last heard. */
export const nothing = () => ({ objects: new Map(), coming: null, whole: false, away: "", since: null });

const nameOf = ({ metadata }) => `${metadata.namespace ?? ""}/${metadata.name}`;

/**
 * Changes `state` by one line. The first objects are there as they come. Objects that are sent anew replace the old ones once all
 * are there, so that no screen goes empty.
 */
export const take = (state, { type, object, message }) => {
  const objects = state.coming ?? state.objects;
  if (type === "BEGIN") Object.assign(state, state.whole ? { coming: new Map() } : { objects: new Map() });
  else if (type === "AWAY" || type === "ERROR") Object.assign(state, { away: message ?? object.message, since: state.since ?? new Date() });
  else if (type === "BOOKMARK") Object.assign(state, { objects, coming: null, whole: true, away: "", since: null });
  else if (type === "DELETED") objects.delete(nameOf(object));
  else objects.set(nameOf(object), object);
  return state;
};
