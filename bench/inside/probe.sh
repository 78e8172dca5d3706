#!/bin/sh
# Prints what a program sees of its Pod, as lines of a name, a tab and a value. It needs only busybox.
# `probe.sh stay ARGS…` is a container's own program: it notes how it was started, and waits.
if [ "$1" = stay ]; then
  shift
  printf '%s\n' "$@" > /tmp/arguments
  tr '\0' '\n' < /proc/$$/environ > /tmp/variables
  echo $$ > /tmp/pid
  exec sleep 3600
fi

fact() { name=$1; shift; printf '%s\t%s\n' "$name" "$("$@" 2>/dev/null | tr '\n\t' '| ' | sed 's/|$//')"; }
can() { if "$@" >/dev/null 2>&1; then echo yes; else echo no; fi; }
status() { awk -v name="$1:" '$1 == name { $1 = ""; print substr($0, 2) }' /proc/self/status; }
ask() { nslookup -type="$1" "$2" | awk '/^Name:/ { getline; print $2 } /service = / { print $(NF-1), $NF } /name = / { print $NF }' | sort -u; }
reversed() { awk -F. '{ print $4 "." $3 "." $2 "." $1 ".in-addr.arpa" }'; }
zone=$NAMESPACE.svc.cluster.local

if [ "$1" = dns ]; then
  for name in plain set set-0.set set-1.set set-2.set indexed-1.ranks chosen.sub missing; do fact "dns A $name" ask A "$name.$zone"; done
  for name in _web._tcp.plain _web._tcp.set _none._tcp.set plain set; do fact "dns SRV $name" ask SRV "$name.$zone"; done
  for name in plain set-0.set set-1.set; do fact "dns PTR $name" ask PTR "$(ask A "$name.$zone" | reversed)"; done
  fact "dns A of an address" ask A "$(echo "$ADDRESS" | tr . -).$NAMESPACE.pod.cluster.local"
  fact "dns A of a headless Service without pods" ask A "empty.$zone"
  fact "dns A of the API" ask A kubernetes.default.svc.cluster.local
  fact "dns A of a workload" ask A "deployment.$zone"
  exit
fi

fact "name" hostname
fact "name in full" hostname -f
fact "name's address" hostname -i
if [ -n "$(hostname -d)" ]; then fact "name in DNS" ask A "$(hostname -f)"; fi
fact "hosts file" cat /etc/hosts
fact "hosts file is writable" can sh -c ': >> /etc/hosts'
fact "hostname file" cat /etc/hostname
fact "resolver" sh -c 'grep -v ^nameserver /etc/resolv.conf | cut -d" " -f1-4'
fact "interfaces" sh -c "ip -o -4 address | awk '{ print \$2 }'"

sed 's/^\([^=]*\)=/variable \1\t/' /tmp/variables
fact "arguments" cat /tmp/arguments
fact "probe's command" cat /tmp/probed
fact "is process 1" can grep -qx 1 /tmp/pid
fact "directory" pwd
fact "user" sh -c 'id -u; id -g; id -G'
fact "umask" umask
for name in CapEff NoNewPrivs Seccomp; do fact "process $name" status $name; done
fact "devices" ls /dev
fact "termination log is writable" can sh -c ': >> /dev/termination-log'
fact "token" can test -e /var/run/secrets/kubernetes.io/serviceaccount/token

for kind in net ipc uts pid mnt; do fact "shares $kind" can grep -qF "$(readlink /proc/self/ns/$kind)" /shared/namespaces; done
fact "shares /dev/shm" ls /dev/shm
fact "size of /dev/shm" sh -c "df -k /dev/shm | awk 'NR > 1 { print \$2 }'; stat -c %a /dev/shm"
fact "shares localhost" can wget -q -O /dev/null http://127.0.0.1:8080/namespaces
fact "shares processes" can pidof httpd
fact "mode of an emptyDir" stat -c %a /shared
fact "subPathExpr" ls /shared/parts
for name in name namespace label; do fact "file $name" cat /downward/$name; done
fact "mode of a file" stat -L -c %a /downward/name
