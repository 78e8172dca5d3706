# All that Veil's image has below Veil's own code. BASE is a Debian 12, and the context has requirements.txt and programs/.
ARG BASE

FROM ${BASE} AS system
# git, ssh, gpgv and jsonnet: a GitSource. tini: the first process has to collect the children of children.
RUN apt-get update -qq \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends \
        ca-certificates git gpgv jsonnet libgmp10 openssh-client python3 tini >/dev/null \
 && rm -rf /var/lib/apt/lists/* /var/cache/apt/* \
 && groupadd --gid 65532 veil \
 && useradd --uid 65532 --gid veil --home-dir /tmp --no-create-home --no-log-init veil

FROM system AS compiler
RUN apt-get update -qq \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends \
        gcc libc6-dev libgmp-dev make python3-dev python3-venv >/dev/null \
 && python3 -m venv /opt/pip \
 && python3 -m venv --without-pip /opt/veil
COPY requirements.txt /
# The secret has the certificate authorities of the machine that builds, for a proxy in front of PyPI. It stays out of the image.
RUN --mount=type=secret,id=authorities \
    if [ -s /run/secrets/authorities ]; then export PIP_CERT=/run/secrets/authorities; fi \
 && /opt/pip/bin/pip --python /opt/veil/bin/python install --quiet --no-cache-dir --no-compile --require-hashes --no-deps \
        --requirement /requirements.txt \
 && python3 -m compileall -qq -j 0 --invalidation-mode unchecked-hash /opt/veil/lib

FROM system
COPY --from=compiler /opt /opt
# kustomize, helm and sops, where `veil gitops install` puts them.
COPY programs /opt/veil/libexec/veil
ENV PATH=/opt/veil/bin:/usr/sbin:/usr/bin:/sbin:/bin LANG=C.UTF-8
