"""Veil gets and renews certificates for the names of Ingresses with an issuer.

Each becomes the Secret that its Ingress names. So all home nodes have it, sealed as every Secret is, and serve it as they serve
one that a user wrote. Of the home nodes that the namespace's owner operates, the first that is alive orders them. Any of them can
answer the issuer's challenge for a name, because the ACME account is a Secret as well.
"""

import base64
import logging
import re
from collections.abc import Awaitable, Callable, Mapping, Sequence, Set
from typing import NamedTuple

from veil.base.types import Clock, Obj
from veil.errors import Conflict, VeilError
from veil.features.web_sites.node.certified import CERTIFICATE, KEY, TLS, names_in, span_of, text_of
from veil.features.web_sites.node.issuing import Issued, Order, issue
from veil.features.web_sites.node.planning import ACCOUNT, THUMBPRINT, Key, Problem, is_sound, key_of
from veil.host.services.state import Site
from veil.model.manifest.network.http_routes import with_rules
from veil.model.manifest.network.ingresses import hosts
from veil.model.manifest.schemas import API_VERSION
from veil.node.ports.granted import FindSecret
from veil.node.ports.store import Apply, FeatureStore
from veil.secrecy.objects.canonical import Admitted

log = logging.getLogger(__name__)

PERIOD_S = 10.0

SETTLED_S = 20.0
"""How long to wait before an order, so that all home nodes answer for a new name. They check every few seconds."""

AGAIN_S = 900.0
AGAIN_MAX_S = 6 * 3600.0
"""The pause after a refusal, which doubles each time. Let's Encrypt allows five failures of a name in an hour."""

ACCOUNT_KEY = "account.json"

_AUTHORITY = "ca.crt"
_OF_A_CERTIFICATE = frozenset({CERTIFICATE, KEY, _AUTHORITY})

_Subject = tuple[str, tuple[str, ...]]
"""A namespace, and the names of one certificate. Another namespace can ask for the same names."""


class AcmeIssuer(NamedTuple):
    """Names an issuer by the address of its ACME ``directory``; empty for none."""

    directory: str
    authorities: str = ""


class SiteCertificates:
    """Orders the certificates that are due. :meth:`sync` is level-triggered.

    ``acts`` says whether this node orders for a namespace, and ``sites`` returns the sites that are served here.
    """

    def __init__(
        self,
        *,
        store: FeatureStore,
        find_secret: FindSecret,
        write_secret: Apply,
        acts: Callable[[str], bool],
        sites: Callable[[], Sequence[Site]],
        clock: Clock,
        issuer: AcmeIssuer,
        issue: Callable[[Order], Awaitable[Issued]] = issue,
    ) -> None:
        self._store = store
        self._find_secret = find_secret
        self._write_secret = write_secret
        self._acts = acts
        self._sites = sites
        self._clock = clock
        self._issuer = issuer
        self._issue = issue
        self._since_s: dict[_Subject, float] = {}
        """Since when this node can answer the issuer's challenges for each subject."""
        self._failed: dict[_Subject, tuple[float, float]] = {}
        """For each refused subject: the time of the next try, and the length of the pause."""
        self.problems: dict[Key, Problem] = {}
        """Why each Ingress does not get its certificate."""

    @property
    def thumbprints(self) -> Mapping[str, str]:
        """Returns the thumbprint of each namespace's ACME account, with which the node answers the issuer's challenges."""
        namespaces = self._store.namespaces("Secret")
        texts = {namespace: text_of(self._find_secret(namespace, ACCOUNT), THUMBPRINT) for namespace in namespaces}
        return {namespace: text for namespace, text in texts.items() if re.fullmatch(r"[-_A-Za-z0-9]+", text)}

    async def sync(self) -> None:
        """Orders the certificates that are due, one after the other."""
        with_issuer = (ingress for ingress in self._store.list("Ingress") if (ingress.get("spec") or {}).get("issuer"))
        wanted = [with_rules(ingress) for ingress in with_issuer if is_sound(ingress)]
        self.problems = {key: why for key, why in self.problems.items() if key in map(key_of, wanted)}
        for ingress in wanted:
            if self._acts(key_of(ingress)[0]):
                for entry in ingress["spec"].get("tls") or ():
                    await self._renew_if_due(
                        ingress, entry["secretName"], tuple(sorted(entry.get("hosts") or hosts(ingress["spec"])))
                    )

    async def _renew_if_due(self, ingress: Obj, name: str, names: tuple[str, ...]) -> None:
        namespace = key_of(ingress)[0]
        subject = namespace, names
        now_s = self._clock.now_s()
        secret = self._find_secret(namespace, name)
        if not is_due(text_of(secret, CERTIFICATE), names, now_s):
            self.problems.pop(key_of(ingress), None)
            return
        if not _may_be_replaced(secret, _OF_A_CERTIFICATE):
            message = f"the Secret {name} is immutable or holds more than a certificate, so no new certificate is put into it"
            self.problems[key_of(ingress)] = Problem("CertificateMissing", f"{message}: name another Secret")
            return
        if not self._issuer.directory:
            message = "it needs a certificate, and this node's operator has set no issuer (VEIL_ACME_DIRECTORY)"
            self.problems[key_of(ingress)] = Problem("NoIssuer", message)
            return
        try:
            if namespace not in self.thumbprints:
                if not _may_be_replaced(self._find_secret(namespace, ACCOUNT), {ACCOUNT_KEY, THUMBPRINT}):
                    raise Conflict(f"the Secret {ACCOUNT} holds something other than an account with the issuer")
                account = await self._issue(Order())
                await self._write(namespace, ACCOUNT, "Opaque", {ACCOUNT_KEY: account.account, THUMBPRINT: account.thumbprint})
            elif self._is_settled(namespace, names) and now_s >= self._failed.get(subject, (0.0, 0.0))[0]:
                await self._order_certificate(namespace, name, names)
                self.problems.pop(key_of(ingress), None)
        except VeilError as error:
            pause_s = min(2 * self._failed.get(subject, (0.0, AGAIN_S / 2))[1], AGAIN_MAX_S)
            self._failed[subject] = now_s + pause_s, pause_s
            log.warning("no certificate for %s: %s", ", ".join(names), error.message)
            message = (
                f"no certificate for {', '.join(names)}: {error.message}; the node tries again in {pause_s / 60:.0f} minutes"
            )
            self.problems[key_of(ingress)] = Problem("IssuerRefused", message)

    def _is_settled(self, namespace: str, names: tuple[str, ...]) -> bool:
        proven = {site.host for site in self._sites() if site.namespace == namespace and site.thumbprint}
        if not proven >= {*names}:
            self._since_s.pop((namespace, names), None)
            return False
        now_s = self._clock.monotonic_s()
        return now_s - self._since_s.setdefault((namespace, names), now_s) >= SETTLED_S

    async def _order_certificate(self, namespace: str, name: str, names: tuple[str, ...]) -> None:
        account = text_of(self._find_secret(namespace, ACCOUNT), ACCOUNT_KEY)
        order = Order(account=account, names=names, directory=self._issuer.directory, authorities=self._issuer.authorities)
        issued = await self._issue(order)
        if not _may_be_replaced(self._find_secret(namespace, name), _OF_A_CERTIFICATE):
            return  # it was written meanwhile, and the next sync says so
        await self._write(namespace, name, TLS, {CERTIFICATE: issued.chain, KEY: issued.key})
        self._failed.pop((namespace, names), None)
        log.info("%s has a certificate for %s", name, ", ".join(names))

    async def _write(self, namespace: str, name: str, kind: str, texts: Mapping[str, str]) -> None:
        live = self._find_secret(namespace, name)
        data = {key: base64.b64encode(text.encode()).decode() for key, text in texts.items()}
        if live is not None and _AUTHORITY in (live["spec"].get("data") or ()):
            data[_AUTHORITY] = live["spec"]["data"][_AUTHORITY]
        new_secret: Obj = {"apiVersion": API_VERSION, "kind": "Secret", "metadata": {"name": name, "namespace": namespace}}
        wanted = {**(live or new_secret), "spec": {"type": kind, "data": data}}
        await self._write_secret(Admitted.of(wanted), live)


def _may_be_replaced(secret: Obj | None, keys: Set[str]) -> bool:
    """True if there is no such Secret, or it can be changed and has only some of ``keys``. A lone authority is a user's."""
    if secret is None:
        return True
    spec = secret.get("spec")
    if not spec or spec.get("immutable"):
        return False
    held = set(spec.get("data") or ())
    return held <= keys and held != {_AUTHORITY}


def is_due(pem: str, names: Sequence[str], now_s: float) -> bool:
    """True if a certificate has to be got: there is none, it lacks a name, or a third of its time is left. Pure."""
    try:
        span = span_of(pem)
        certified = names_in(pem)
    except ValueError:
        return True
    return not certified >= {*names} or now_s > span.end_s - (span.end_s - span.begin_s) / 3
