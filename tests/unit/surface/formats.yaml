# Every format that Veil stores or sends: the version that the code writes, and the commit or release that brought it.
# test_formats.py compares this list with the code.
#
# How a format changes. Each change brings a test that reads data written by the old version.
# - Envelopes, resources, node infos and the policy get new fields under their present tag (docs/internals/add-a-field.md).
#   A node keeps fields that it does not know, and refuses a message with an unknown field whose name begins with "!".
# - Any other message gets a new tag whenever its fields change: veil/open.3 after veil/open.2. The old type stays, and is read
#   wherever the new one is.
# - A request between nodes gets a new name with a new form: use/3 beside use/2. A node keeps serving the old name, and uses it
#   with nodes that lack the new one, until no node of the release before needs it. corrected.py then lists it as withdrawn.
# - What all nodes read, on the chain or as contents, is written in the old form while a member may run the old version. Nodes
#   write envelope.4, resources.1, node-info.3 and cluster-policy.2 to .7 until the policy's least version is 0.4.0. These forms
#   carry newer facts as labels, selectors and containers. A node info.4 that is published too early counts for no node,
#   because all nodes must find the same candidates for a round.
# - journal.db and channel-*.db get one more step at the end of MIGRATIONS. A released step is never edited.
# - The registry's storage grows only as contracts/src/Storage.sol says.
# - cluster.json and other records get fields that have a default.
# - Key material gets a new version in its header. The old one is read until no key epoch with it can be active.

# In a node's directory, unless said otherwise.
files:
  # SQLite: key shares, spent rounds, bindings, restarts; migrated step by step
  # Its templates and tasks, and the objects in store.db, are sealed (DiskKey in veil/base/identity.py). Older rows are sealed in place
  - { name: journal.db, version: 14, since: "0.9.0" }
  # an empty directory for each that was made in claims/, whose file .disk shows that its disk is there
  - { name: claims-made/, version: 1, since: "0.8.0" }
  # XFS, mounted at share/: guests' files. A folder in claims/ can be a link to share/claims/
  - { name: share.img, version: 1, since: "0.9.0" }
  # SQLite: the ledgers of a state channel, and what the operator signed in it; migrated step by step
  - { name: channel-….db, version: 3, since: "0.10.0" }
  # SQLite: what the chain says; another version's is rebuilt, and so is one that a node wrote while it was older than the least version
  # 0.8.0 adds the table `deleted` in the same version: it begins empty, so that a node keeps what only this file has of objects
  # It also adds `notices`, which stays empty until the least version is 0.8.0. 0.10.0 adds `home_changes`, which begins empty
  - { name: store.db, version: 9, since: "0.4.0" }
  # the logs of the chain that a first sync has read so far; what cannot be read is asked for again
  - { name: unproven.jsonl, since: "6a52439" }
  # the operator's answers, as the message veil/founding.1 (veil/node/founding/answers.py)
  - { name: founding, since: "0.8.0" }
  # one line for each ticket: "veil1", then veil/invitation.1 and four bytes of its digest in base 32. The joiner's line, also
  # in its answers, is veil/invitation.2 if it names a block. A small member's is veil/invitation.3
  - { name: invitations/, since: "0.8.0" }
  # the seats that a small member asks, as the message veil/chain-sources.1
  - { name: small-member, since: "0.9.0" }
  # JSON with the tag secret-reserve/1: the amounts that the node withholds
  - { name: reserve.json, since: "0.8.0" }
  # JSON with the tag lending/1: the terms of `veil lend`; without it the node lends whatever is free
  - { name: lending.json, since: "0.9.0" }
  # JSON with the tag guest-book/1: stays, deadlines and a forced drain; what cannot be read begins again
  - { name: guest-book.json, since: "0.9.0" }
  # in git/sources/: files by digest, and JSON records of them; what cannot be read is fetched again
  - { name: what a GitSource has fetched, since: "0.10.0" }
  # outside the directory: tar in gzip, first backup.json with the tag node-backup/1, then what veil/cli/node_backup/contents.py saves.
  # A restore leaves the marks restoring, chain/restored and claims-made/.restored until each part has caught up
  # From 0.10.0, backup.json has one more field, proxy
  - { name: what veil node backup writes, version: 1, since: "0.9.0" }
  # MessagePack with the tag veil/genesis.1. A chain that 0.10.0 founds has one more field, has_own_keys
  - { name: chain/genesis, since: "0.8.0" }
  # empty: on an older chain, CometBFT does without the peer key
  - { name: chain/own-keys, since: "0.10.0" }
  - { name: chain/data/key-undecided, since: "0.10.0" }
  # sent at the chain's port: veil/chain-introduction.1, two keys and two signatures; in an answer, addresses follow as JSON
  - { name: a machine's introduction, version: 1, since: "0.10.0" }
  # sent at the chain's port: relay/veil-chain.1, a peer key, the wanted machine and a signature
  - { name: a request for a relay, version: 1, since: "0.10.0" }
  # POST requests below /.well-known/veil-tunnel/1/ (veil/cluster/dialling/tunnel.py)
  - { name: a tunnel's requests, version: 1, since: "0.10.0" }
  # Ed25519: 64 hexadecimal digits
  - { name: peer.key, since: "c170f79" }
  # X25519: 64 hexadecimal digits in NUMBER.key, until the share of that epoch is in the journal
  - { name: sealing-keys/, since: "0.7.0" }
  # record, as a message (veil/node/renewal/ledger.py), and epoch/, a ceremony's output
  - { name: renewal/, since: "0.8.0" }
  # standing, NUMBER.consent and NUMBER.accepted, as messages (veil/node/epochs/consent_files.py), and the empty file begun
  - { name: consents/, since: "0.8.0" }
  # ORGANISATION/NAMESPACE.roles and ORGANISATION/_cluster.roles, as the message veil/role-scope.1
  - { name: roles/, since: "0.8.0" }
  # NAMESPACE.signed: the message veil/restriction.1, signed, until the chain has its change
  - { name: restrictions/, since: "0.10.0" }
  # one signed veil/bookmark.1 for each member
  - { name: bookmarks/, since: "0.10.0" }
  # a file for each life of a namespace, as the message veil/names-deposit.1; its home node sends it again
  - { name: images/, since: "0.9.0" }
  - { name: standby-keys/, since: "0.9.0" }
  - { name: updated-objects/, since: "0.9.0" }
  - { name: standby-names/, since: "0.9.0" }
  # the content key of each workload's part that is older than this home node, sealed to it; other home nodes give them again
  - { name: home-keys/, since: "0.9.0" }
  # NAMESPACE-FINGERPRINT.key: JSON of the format name-key/1, sealed to the node (veil/secrecy/objects/names/key_files.py)
  - { name: name-keys/, since: "0.9.0" }
  # a dealer's messages of a joint ceremony: "VLP1", a head, the readers, the content
  - { name: posts/, since: "0.7.0" }
  # secp256k1: 64 hexadecimal digits
  - { name: operator.key, since: "b5913ec" }
  # Ethereum's JSON keystore
  - { name: keystores, version: 3, since: "57e8ba4" }
  # NAME=value lines
  - { name: node.env, since: "f59ead1" }
  # contents, each in a file named by its SHA-256
  - { name: blobs/, since: "c504fd9" }
  # the SHA-256 of a message, then the message
  - { name: transcripts/, since: "ed8b8cf" }
  # other nodes' pads, once checked; what is lost is fetched again
  - { name: pads/, since: "8958412" }
  # the bearer token, and certificates in PEM
  - { name: "api/token, api/*.crt, api/*.key", since: "15b1cb5" }
  # JSON with the tag veil.token/1: one file for each session and each program's token. 0.9.0 adds is_suspended, false if absent
  # 0.10.0 adds user.creator, which a token gets at its creator's next session if absent
  - { name: api/tokens/, version: 1, since: "0.8.0" }
  # JSON with the tag veil.provider/1: the OpenID provider's addresses and keys; what cannot be read is fetched again
  - { name: api/provider.json, version: 1, since: "0.8.0" }
  # an emptyDir and the files of config and secret, by instance
  - { name: volumes/, since: "8b5b72a" }
  # addresses and published ports of instances
  - { name: networks/, since: "ca2e61a" }
  # JSON lines: who did what by this node; access.log.1 … are older
  - { name: access.log, version: audit.k8s.io/v1, since: "0.3.0" }
  # the output as it came; beside it .times, records of 16 bytes
  - { name: logs/, since: "72fd2df" }
  # by instance: result.json, with the tag veil.result/1, and each frozen file under its SHA-256. The owner gets a line of JSON
  # with the tag veil.result-notice/1. A file in datasets/runs/ has `held` if the instance's output waits for a review
  - { name: results/, version: 1, since: "0.10.0" }
  # veil.dev/…, kept by the runtime: whose container it is, and what it was made from. From 0.10.0 also how it has ended
  - { name: labels of containers, since: "7657bc6" }
  # YAML or JSON, by the schemas in schemas/
  - { name: "manifests, committee files, key plans", version: v1alpha1, since: "ba1e4bc" }
  # Kubernetes' own format
  - { name: kubeconfig, version: v1, since: "15b1cb5" }
  # key-epoch, a digest, and blobs/
  - { name: what veil key ceremony leaves, since: "9b26ef7" }
  # a dealer's seeds, signed headers and evidence, as messages (veil/secrecy/ceremony/joint/files.py)
  - { name: ceremony/, since: "0.7.0" }
  # JSON: what veil dev up started
  - { name: cluster.json, since: "377a21d" }
  # contracts/storage-layout.json
  - { name: the registry's storage, since: "b8a00be" }

# Contents that a key epoch names, and what is encrypted under it. Circuits and evaluation keys are Concrete's own files (2.11.0).
key material:
  - { name: VLPK, version: 1, since: "b7480d2" }  # the public key of earlier epochs
  - { name: VLPK, version: 2, since: "8bb52f8" }  # the public key and its square
  - { name: VLKS, version: 2, since: "455d53c" }  # a member's share of the secret key
  - { name: VLCT, version: 2, since: "d08eec0" }  # telemetry, demands and results, encrypted
  - { name: VLPD, version: 2, since: "455d53c" }  # a member's partial decryptions
  - { name: VLPB, version: 1, since: "8958412" }  # a batch of pads of earlier epochs, and its proof
  - { name: VLPB, version: 2, since: "8bb52f8" }  # a batch of pads and its proof
  - { name: VLSS, version: 1, since: "b7480d2" }  # shares of the key to a sealed part
  - { name: tables, version: 4, since: "abd4dfd" }  # JSON with "design":"tables": sizes and levels. From 0.9.0 on it can have "revision":2

# CBOR arrays that begin with their tag. The number after the dot is the version. An extensible form has one map after its tag.
messages:
  the chain:
    veil/envelope.4: "22fa632"
    veil/demand-envelope.2: "5a355d0"
    veil/signed.1: "c170f79"
    veil/possession.1: "c170f79"
    veil/node-info.3: "2c3f443"
    veil/node-labels.1: "1ca8985"
    veil/cluster-policy.2: "a034179"
    veil/cluster-policy.3: "bddd5a9"
    veil/cluster-policy.4: "9797026"
    veil/cluster-policy.5: "e95d518"
    veil/cluster-policy.6: "e1a25ae"
    veil/cluster-policy.7: "b194269"
    veil/envelope.5: "0.4.0" # since 0.8.0: !orgs; in steering by_claims, ends_claims, scales_claims, ends_with, discarded, size, !origin
    veil/node-info.4: "0.4.0"
    veil/cluster-policy.8: "0.4.0"
  contents:
    veil/resources.2: "0.4.0" # since 0.8.0 with written and filler, which older nodes ignore
    veil/annex.1: "0.4.0"
    veil/body.1: "c170f79"
    veil/resources.1: "c170f79"
    veil/container-resources.1: "c170f79"
    veil/sealed-part.1: "c170f79"
    veil/demand.1: "c170f79"
    veil/leaf-batch.1: "c170f79"
    veil/key-epoch.2: "c6ef1f5"
    veil/joint-key-epoch.1: "0.7.0"
    veil/twin-key-epoch.1: "0.8.0"
    veil/share-boxes.1: "0.7.0"
    veil/circuit.2: "c6ef1f5"
    veil/image-list.1: "0d67503"
    veil/trusted-signer.1: "0.6.0"
    veil/channel-anchor.1: "e95d518"
    veil/channel-head.1: "e95d518"
    veil/padded-demand.1: "8bb52f8"
  committee files:
    veil/class-report.1: "9b26ef7"
    veil/class-report.2: "0.7.0"
  joint ceremonies:
    veil/ceremony-terms.1: "0.7.0" # since 0.8.0 also with one run, for twins; all dealers have one release
    veil/dealer-hello.1: "0.7.0"
    veil/dealer-greeting.1: "0.7.0"
    veil/ceremony-step.1: "0.7.0"
    veil/step-header.1: "0.7.0"
    veil/dealer-notice.1: "0.7.0"
    veil/dealer-accusation.1: "0.7.0"
    veil/cheat-evidence.1: "0.7.0"
    veil/dealer-seeds.1: "0.7.0"
    veil/agreed-hellos.1: "0.7.0"
    veil/step-record.1: "0.7.0"
  journal and transcripts:
    veil/hosted-task.1: "0.8.0"
    veil/leaf.2: "219cd81"
    veil/bound.2: "219cd81"
    veil/countersigned.1: "19558f8"
    veil/round-transcript.2: "98452e6"
    veil/mark-transcript.1: "0.5.0"
    veil/shown-mark.1: "0.5.0"
  placement rounds:
    veil/round-places.1: "0.6.0"
    veil/keep-places.1: "0.6.0"
    veil/give-back.1: "0.6.0"
    veil/places-held.1: "0.6.0"
    veil/trial-answer.1: "0.6.0"
    veil/mark-part.1: "0.5.0"
    veil/sealed-release.1: "0.5.0"
    veil/mark-boxes.1: "0.5.0"
    veil/mark-answer.1: "0.5.0"
    veil/mark-key-request.1: "0.5.0"
    veil/mark-countersign.1: "0.5.0"
    veil/countersign.1: "19558f8"
    veil/countersignature.1: "19558f8"
    veil/open.3: "d63b80b"
    veil/open.2: "219cd81"
    veil/accept.2: "219cd81"
    veil/decline.2: "219cd81"
    veil/key-request.2: "219cd81"
    veil/commit.1: "c170f79"
    veil/inputs.1: "c170f79"
    veil/telemetry.1: "c170f79"
    veil/partial.1: "c170f79"
    veil/withheld.1: "c170f79"
    veil/key-share.1: "c170f79"
    veil/missing.1: "a8ae4ac"
    veil/passed.1: "a8ae4ac"
    veil/exclusion.1: "98452e6"
    veil/exclusions.1: "98452e6"
    veil/release-request.2: "98452e6"
    veil/release.1: "a2309db"
    veil/over.1: "29f87e8"
    veil/offer.3: "83805bd"
    veil/difference.1: "8958412"
    veil/pads-question.1: "8958412"
    veil/pads-answer.1: "8958412"
    veil/pads-answer.2: "8bb52f8"
    veil/pads-voucher.1: "8bb52f8"
  leases and statuses:
    veil/instance-status.1: "c170f79"
    veil/pending.1: "c170f79"
    veil/bundle.1: "0.5.0"
    veil/renew.3: "83805bd"
    veil/renew-reply.2: "1ef033b"
    veil/renewals.1: "77e9f9a"
    veil/renew-replies.1: "77e9f9a"
    veil/shard-end.1: "fe3c66d"
    veil/holdings-question.1: "fe3c66d"
    veil/holdings-answer.1: "fe3c66d"
    veil/holding.1: "0.8.0"
    veil/holding-heard.1: "0.8.0"
    veil/holder-question.1: "0.9.0"
    veil/holder-confirmed.1: "0.9.0"
    veil/holding.2: "0.9.0"
    veil/holdings-answer.2: "0.9.0"
    veil/endorsement.1: "0.9.0"
    veil/endorsements.1: "0.9.0"
    veil/endorsed-leaves.1: "0.9.0"
    veil/standby-question.1: "0.9.0"
    veil/standby-names.1: "0.9.0"
    veil/narrowed-names.1: "0.10.0"
    veil/chosen-replicas.1: "0.10.0"
    veil/standby-answer.1: "0.9.0"
    veil/names-deposit.1: "0.9.0"
    veil/held-replica.1: "0.9.0"
    veil/status-record.1: "0.9.0"
    veil/status-details.1: "0.9.0"
    veil/status-batch.1: "0.9.0"
    veil/status-ack.1: "0.9.0"
    veil/status-acks.1: "0.9.0"
    veil/held-elsewhere.1: "0.8.0"
    veil/unanswered.1: "0.8.0"
    veil/answered.1: "0.8.0"
    veil/silent.1: "0.8.0"
    veil/silences.1: "0.8.0"
    veil/try-again.1: "0.8.0"
    veil/room-for.1: "0.9.0"
    veil/still-waiting.1: "0.8.0"
    veil/round-queue.1: "0.8.0"
    veil/round-admission.1: "0.8.0"
    veil/takeover.1: "0.8.0"
    veil/takeover-key-request.1: "0.8.0"
    veil/offered-places.1: "0.8.0"
    veil/pool-wanted.1: "0.8.0"
    veil/home-offer.1: "0.10.0"
    veil/home-countersign.1: "0.10.0"
    veil/home-key-request.1: "0.10.0"
  requests between nodes:
    veil/chain-calls.1: "0.9.0"
    veil/chain-source.1: "0.9.0"
    veil/chain-sources.1: "0.9.0"
    veil/chain-tip.1: "0.9.0"
    veil/epoch-consent.1: "0.8.0"
    veil/consents-question.1: "0.8.0"
    veil/consents-answer.1: "0.8.0"
    veil/operator-consent.1: "0.8.0"
    veil/accepted-epoch.1: "0.8.0"
    veil/renewal-plan.1: "0.8.0"
    veil/renewal-status.1: "0.8.0"
    veil/standing-consent.1: "0.8.0"
    veil/membership-terms.1: "0.8.0"
    veil/begun-renewal.1: "0.8.0"
    veil/renewal-record.1: "0.8.0"
    veil/mark-down-question.1: "8b70e16"
    veil/mark-down-answer.1: "8b70e16"
    veil/audit-question.1: "b41f7ad"
    veil/audit-answer.2: "98452e6"
    veil/view-question.1: "93fe8c6"
    veil/view-answer.1: "93fe8c6"
    veil/viewed-workload.1: "93fe8c6"
    veil/viewed-replica.1: "93fe8c6"
    veil/sources-question.1: "eca9ab2"
    veil/source-status.1: "eca9ab2"
    veil/sources-answer.1: "eca9ab2"
    veil/for-user.1: "0.8.0"
    veil/role-record.1: "0.8.0"
    veil/role-scope.1: "0.8.0"
    veil/roles-question.1: "0.8.0"
    veil/roles-answer.1: "0.8.0"
    veil/restriction.1: "0.10.0"
    veil/guests-question.1: "0.9.0"
    veil/hosted-guest.1: "0.9.0"
    veil/guest-list.1: "0.9.0"
    veil/statement-question.1: "0.9.0"
    veil/statement-line.1: "0.9.0"
    veil/usage-statement.1: "0.9.0"
    veil/sums-question.1: "0.9.0"
    veil/meter-sums.1: "0.9.0"
    veil/usage-sums.1: "0.9.0"
    veil/image-piece-question.1: "0.9.0"
    veil/image-piece.1: "0.9.0"
    veil/aliased-workload.1: "0.9.0"
    veil/name-key-answer.1: "0.9.0"
    veil/name-key-question.1: "0.9.0"
    veil/sealed-name.1: "0.9.0"
    veil/object-keys-question.1: "0.9.0"
    veil/object-keys.1: "0.9.0"
    veil/keys-deposit.1: "0.9.0"
    veil/bookmark.1: "0.10.0"
    veil/turns-question.1: "0.9.0"
    veil/turns-answer.1: "0.9.0"
    veil/autoscalers-question.1: "0.6.0"
    veil/autoscaler-status.1: "0.6.0"
    veil/autoscalers-answer.1: "0.6.0"
    veil/claim-address.1: "0.6.0"
    veil/backup-order.1: "0.6.0"
    veil/listed-copy.1: "0.6.0"
    veil/backup-progress.1: "0.6.0"
    veil/backup-progress.2: "0.8.0"
    veil/backup-stop.1: "0.8.0"
    veil/source-events.1: "c6dbd84"
    veil/log-open.2: "72fd2df"
    veil/log-next.1: "377a21d"
    veil/log-chunk.1: "377a21d"
    veil/kept.1: "16240d1"
    veil/exec-open.1: "a71b67a"
    veil/exec-input.1: "a71b67a"
    veil/exec-next.1: "a71b67a"
    veil/exec-output.1: "a71b67a"
    veil/port-open.1: "d51c2b1"
    veil/attach-open.1: "0.9.0"
    veil/ephemeral-add.1: "0.9.0"
    veil/restart-one.1: "889d845"
    veil/audit-answer.3: "19558f8"
    veil/audit-answer.4: "0.5.0"
    veil/audit-answer.5: "0.8.0"
    veil/channel-attested.1: "e95d518"
    veil/channel-update.1: "e95d518"
    veil/channel-row.1: "e95d518"
    veil/channel-verdict.1: "e95d518"
    veil/channel-heads-question.1: "e95d518"
    veil/channel-heads-answer.1: "e95d518"
    veil/channel-ledger-question.1: "e95d518"
    veil/channel-ledger-answer.1: "e95d518"
    veil/channel-update.2: "0.10.0"
    veil/channel-position-question.1: "0.10.0"
    veil/channel-position.1: "0.10.0"
    veil/channel-change.1: "0.10.0"
    veil/channel-outcome.1: "0.10.0"
    veil/use-question.1: "f098f8e"
    veil/post-question.1: "0.7.0"
    veil/post-piece.1: "0.7.0"
    veil/words-question.1: "d63b80b"
    veil/replica-words.1: "d63b80b"
    veil/words-answer.1: "d63b80b"
    veil/task-order.1: "0.8.0"
    veil/task-report.1: "0.8.0"
    veil/tasks-question.1: "0.8.0"
    veil/tasks-answer.1: "0.8.0"
    veil/containers-question.1: "0.8.0"
    veil/containers-answer.1: "0.8.0"
    veil/container-report.1: "0.8.0"
    veil/container-end.1: "0.8.0"
    veil/container-figures.1: "d8fd842"
    veil/instance-use.1: "d8fd842"
    veil/use-answer.2: "d8fd842"
    veil/rounds-question.1: "d86ed3f"
    veil/round-note.1: "d86ed3f"
    veil/rounds-answer.1: "d86ed3f"
    veil/services-question.1: "8abd1ac"
    veil/ready-replica.1: "8abd1ac"
    veil/service-ticket.1: "8abd1ac"
    veil/services-answer.2: "76dbfc1"
    veil/services-patch.1: "0.8.0"
    veil/address-open.1: "0.8.0"
    veil/uplink-open.1: "0.8.0"
    veil/patch.1: "0.8.0"
    veil/patch-step.1: "0.8.0"
    veil/named-service.2: "76dbfc1"
    veil/headless-workload.1: "0.9.0"
    veil/service-workload.2: "76dbfc1"
    veil/port-name.1: "76dbfc1"
    veil/namespace-policies.1: "76dbfc1"
    veil/ruled-workload.1: "76dbfc1"
    veil/read-policy.1: "76dbfc1"
    veil/policy-rule.1: "76dbfc1"
    veil/outside-network.1: "76dbfc1"
    veil/port-range.1: "76dbfc1"
    veil/service-door.1: "8abd1ac"
    veil/service-meeting.1: "f34ff0b"
    veil/meeting-place.1: "f34ff0b"
    veil/meeting-places.1: "f34ff0b"
    veil/service-meeting-asked.1: "f34ff0b"
    veil/service-wanted.1: "f34ff0b"
  connections to services:
    veil/service-open.2: "76dbfc1"
  the mesh:
    veil/swim-claim.1: "7f5f68d"
    veil/swim-frame.1: "7f5f68d"
    veil/request-head.1: "7f5f68d"
    veil/reply-head.1: "7f5f68d"
    veil/sealed-request.1: "7f5f68d"
    veil/sealed-reply.1: "7f5f68d"
    veil/blob-get.2: "1e7b839"
    veil/blob-put.2: "1e7b839"
    veil/blob-reply.2: "1e7b839"
    veil/bring.1: "d8f0475"
    veil/wanted.1: "d8f0475"
    veil/way.1: "d8f0475"
    veil/try-me.1: "d8f0475"
    veil/reached.1: "d8f0475"
    veil/presence.1: "0abdf21"
    veil/presence.2: "d3750ac"
    veil/presence.3: "d63b80b"
    veil/presence.4: "0.9.0"
