/** The tokens in a kubeconfig. */
export const tokensIn = (text) => [...text.matchAll(/^\s*token:\s*["']?([^\s"']+)/gm)].map(([, token]) => token);

/** The one of `tokens` whose SHA-256 begins with `mark` (hexadecimal): the others are for other clusters, and stay here. */
export const tokenFor = async (mark, tokens) => {
  for (const token of tokens) {
    const digest = new Uint8Array(await crypto.subtle.digest("SHA-256", new TextEncoder().encode(token)));
    if ([...digest].map((byte) => byte.toString(16).padStart(2, "0")).join("").startsWith(mark)) return token;
  }
};
