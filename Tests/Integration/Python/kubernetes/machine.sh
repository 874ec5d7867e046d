#!/usr/bin/env bash
# The first process in the namespaces of scripts/release/test-kubernetes. It starts Kubernetes, and then runs
# its arguments. The lax authentication is only for a network without a way in or out.
set -euo pipefail

read -r _ host_id _ </proc/self/uid_map
if (($$ != 1 || host_id == 0)) || [[ -n $(ip route) ]]; then
    echo "machine.sh needs namespaces of its own: run scripts/release/test-kubernetes" >&2
    exit 1
fi

work=$PWD state=$PWD/state debian=$PWD/tools/debian
address=10.26.0.1 pods=10.26.0.0/24 services=10.26.1.0/24
export PATH=$work/tools/conda/bin:$debian/usr/bin:$debian/usr/sbin:$work/images/node/usr/local/bin:$PATH
export LD_LIBRARY_PATH=$debian/usr/lib/$HOSTTYPE-linux-gnu PYTHONPATH=$work/tools/python:$work/checkout/clients/python
export HOME=$state TMPDIR=$state KUBECONFIG=$state/kubeconfig

isolate() {
    mkdir lib log cni
    echo "$address machine"$'\n127.0.0.1 localhost' >hosts
    # The test's clients resolve names as a pod does.
    printf 'nameserver %s\nsearch default.svc.cluster.local cluster.local\noptions ndots:5\n' $address >resolv.conf
    mount -t tmpfs none /run
    mount --bind lib /var/lib
    mount --bind log /var/log
    mount --bind hosts /etc/hosts
    # With systemd-resolved, it is a link into /run.
    [[ -e /etc/resolv.conf ]] || install -D /dev/null "$(realpath -m /etc/resolv.conf)"
    mount --bind resolv.conf /etc/resolv.conf
    mount --make-rshared /
    hostname machine
    ip link set lo up
    # Without a fixed MAC address, a bridge changes its own whenever pods come and go.
    ip link add cni0 address 02:00:00:00:26:01 type bridge
    ip address add $address/24 dev cni0
    ip link set cni0 up
    ip route add $services dev cni0
}

write_credentials() {
    local token
    token=$(openssl rand -hex 16)
    echo "$token,admin,admin,system:masters" >tokens.csv
    openssl genrsa -out accounts.key 2048
    openssl req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=kubernetes -keyout api.key -out api.crt \
        -addext subjectAltName=IP:$address 2>/dev/null
    cat >kubeconfig <<END
apiVersion: v1
kind: Config
current-context: test
contexts: [{name: test, context: {cluster: test, user: admin}}]
clusters: [{name: test, cluster: {server: "https://$address:26443", certificate-authority: $state/api.crt}}]
users: [{name: admin, user: {token: "$token"}}]
END
    chmod 600 kubeconfig
}

write_settings() {
    cat >cni/10.conflist <<END
{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "cni0", "isGateway": true,
 "hairpinMode": true, "ipam": {"type": "host-local", "subnet": "$pods", "routes": [{"dst": "$services"}]}}]}
END
    cat >containerd.toml <<END
version = 2
disabled_plugins = [$(printf '"io.containerd.%s",' internal.v1.opt snapshotter.v1.{aufs,zfs,btrfs,devmapper})]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
disable_cgroup = true
disable_apparmor = true
restrict_oom_score_adj = true
cni = {bin_dir = "$debian/usr/lib/cni", conf_dir = "$state/cni"}
END
    cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
featureGates: {KubeletInUserNamespace: true}
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
address: $address
port: 26250
healthzPort: 0
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
cgroupsPerQOS: false
enforceNodeAllocatable: []
failSwapOn: false
oomScoreAdj: 0
maxOpenFiles: 20000
makeIPTablesUtilChains: false
clusterDNS: [$address]
clusterDomain: cluster.local
resolvConf: ""
evictionHard: {memory.available: 1Mi}
imageGCHighThresholdPercent: 100
syncFrequency: 10s
volumePluginDir: $state/lib/flex
END
    # Keep the cache: rollouts must work although it returns the addresses of deleted pods.
    cat >Corefile <<END
cluster.local:53 {
    bind $address
    errors
    kubernetes cluster.local {
        kubeconfig $KUBECONFIG test
        ttl 30
    }
    cache 30
}
.:53 {
    bind $address
    template ANY ANY {
        rcode NXDOMAIN
    }
}
END
}

start() { "$@" >"log/$1.log" 2>&1 & }

retry() {
    until "$@" >log/startup.log 2>&1; do
        ((SECONDS < 300)) || { echo "Kubernetes has not started: $*: $(<log/startup.log)" >&2 && exit 1; }
        sleep 2
    done
}

start_kubernetes() {
    local etcd=http://127.0.0.1:26379 controller=(--kubeconfig kubeconfig --leader-elect=false --secure-port 0) image
    start etcd --data-dir lib/etcd --listen-client-urls $etcd --advertise-client-urls $etcd --unsafe-no-fsync
    start containerd --config containerd.toml
    start kube-apiserver --etcd-servers $etcd --bind-address $address --advertise-address $address --secure-port 26443 \
        --tls-cert-file api.crt --tls-private-key-file api.key --token-auth-file tokens.csv --authorization-mode RBAC \
        --service-cluster-ip-range $services --service-account-issuer https://kubernetes.default.svc.cluster.local \
        --service-account-{,signing-}key-file=accounts.key --kubelet-preferred-address-types InternalIP
    retry kubectl get --raw /readyz
    for image in "$work"/images/*.tar; do retry ctr -n k8s.io images import "$image"; done
    start kube-controller-manager "${controller[@]}" --service-account-private-key-file accounts.key \
        --root-ca-file api.crt --flex-volume-plugin-dir "$state/lib/flex"
    start kube-scheduler "${controller[@]}"
    start kubelet --kubeconfig kubeconfig --config kubelet.yaml --node-ip $address
    start kube-proxy --kubeconfig kubeconfig --proxy-mode nftables --cluster-cidr $pods --oom-score-adj 0 \
        --conntrack-{max-per-core,tcp-timeout-established,tcp-timeout-close-wait}=0
    start coredns -conf Corefile -pidfile coredns.pid
    retry kubectl wait --for condition=Ready node/machine
    retry kubectl get serviceaccount default
    retry kubectl label namespace default pod-security.kubernetes.io/enforce=restricted
}

# There is no provisioner, and a released volume is not used again.
volumes() {
    local number
    for number in {1..24}; do
        mkdir -p "volumes/$number/lost+found"
        cat <<END
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: volume-$number}
spec:
  capacity: {storage: 100Gi}
  accessModes: [ReadWriteOnce]
  local: {path: $state/volumes/$number}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}
END
    done
}

cd "$state"
isolate
write_credentials
write_settings
start_kubernetes
volumes | kubectl create -f - >/dev/null
echo "Kubernetes is ready after $SECONDS s"
cd "$work/checkout"
# Not with exec: this shell reaps the orphans.
"$@"
