# All that Veil's image has below Veil's own code. BASE is a Debian 12. The context has the package's Python with its libraries in
# python/, and programs/.
ARG BASE

FROM ${BASE}
# git, ssh, gpgv and jsonnet: a GitSource. tini: the first process has to collect the children of children.
RUN apt-get update -qq \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends \
        ca-certificates git gpgv jsonnet openssh-client tini tzdata >/dev/null \
 && rm -rf /var/lib/apt/lists/* /var/cache/apt/* \
 && groupadd --gid 65532 veil \
 && useradd --uid 65532 --gid veil --home-dir /tmp --no-create-home --no-log-init veil \
 && mkdir -p /opt/veil/ssl && ln -s /etc/ssl/certs/ca-certificates.crt /opt/veil/ssl/cert.pem
COPY python /opt/veil
# kustomize, helm and sops, where `veil gitops install` puts them.
COPY programs /opt/veil/libexec/veil
ENV PATH=/opt/veil/bin:/usr/sbin:/usr/bin:/sbin:/bin LANG=C.UTF-8
