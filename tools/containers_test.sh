#!/usr/bin/env bash
# containers_test.sh runs the manual's examples for Docker and Kubernetes. package_test.sh runs it as root on
# a system that exists only for this test, and has no network outside.
set -euo pipefail
# shellcheck source=tools/machine.sh
. /test/tools/machine.sh
PATH=$PATH:/test/kubernetes/bin

# systemd-nspawn mounts the controllers of cgroups v1 read-only. Their roots are those of this system.
for controller in $(findmnt --noheadings --list --types cgroup --output TARGET); do
	mount -o remount,bind,rw "$controller"
done

test_docker() {
	systemctl start docker
	rm -rf /etc/kith
	example deploy/README.md#docker admin
	container=$(docker ps --quiet)
	eventually docker exec "$container" kith health
	docker exec "$container" kith invite 'kept-*' >/dev/null 2>&1
	docker rm --force "$container" >/dev/null
	admin bash -ec "$(text deploy/README.md#docker | tail -n 1)" >/dev/null
	eventually prints healthy docker ps --filter health=healthy
	container=$(docker ps --quiet)
	values[CONTAINER]=$container
	prints 'members +1, 1 alive' at admin 'docker exec CONTAINER kith status'
	prints 'kept-\*' docker exec "$container" kith invitations
	eventually docker exec "$container" kith doctor
	env -C /etc/kith kith init --name b --listen 127.0.0.1:0 --seed 127.0.0.1:24080 >/dev/null 2>&1
	(cd /etc/kith && exec kith up -c b.json) >/dev/null &
	eventually kith ping ams-1 -n 1
	kith leave >/dev/null
	docker stop "$container" >/dev/null
	[ "$(docker wait "$container")" = 0 ] || fail "the node has not ended with 0"
	wait
	echo "Docker: a replaced container is healthy, has its invitations, and is reached from outside"
}

# start_signer ADDRESS starts a new cluster on this system, with a node that containers can dial at the address.
start_signer() {
	local dir
	dir=$(mktemp -d)
	(cd "$dir" && kith init --name signer --listen "$1:24080" && exec kith up -c signer.json) >/dev/null 2>&1 &
	eventually kith health
}

docker_host() { ip -4 -brief address show docker0 | grep -Eo '[0-9]+(\.[0-9]+){3}'; }

stop_signer() {
	kith leave >/dev/null
	wait
}

test_docker_fleet() {
	example deploy/README.md#docker:2
	eventually prints '^worker-.* alive' kith members
	docker stop "$(docker ps --quiet)" >/dev/null
	echo "Docker: a container joins with an invitation"
}

# check_container OPTION… lets a container join, and looks at its files.
check_container() {
	local container root
	container=$(docker run --detach --env "$(kith invite 'any-*' --ephemeral 2>/dev/null)" "$@" kith:0.10.0)
	eventually docker exec "$container" kith health
	root=/proc/$(docker inspect --format '{{.State.Pid}}' "$container")/root
	prints '^600 700 600 $' stat --printf '%a ' "$root"/{etc/kith/pki/node.key,run/kith,run/kith/*.sock}
	prints 'ISRG Root X1' openssl storeutl -noout -text "$root/etc/ssl/certs/ca-certificates.crt"
	prints . docker exec "$container" kith certs ca --dir /tmp/pki
	docker stop "$container" >/dev/null
}

test_image() {
	local read_only=(--read-only --tmpfs /run --tmpfs /tmp -v /etc/kith)
	check_container --user 1000650000:0
	check_container --user 1000650000:0 "${read_only[@]}"
	check_container "${read_only[@]}"
	echo "Docker: the image from $1 has root certificates, and runs with any UID and a read-only root"
}

# with_libraries PROGRAM… prints the paths of programs and their libraries.
with_libraries() { ldd "$@" | grep -o '/[^ :]*' | cat - <(printf '%s\n' "$@") | sort -u | cut -c 2-; }

# There is no registry, so this system provides the image of Go and the modules.
build_from_source() {
	daemon busybox httpd -f -p "$(docker_host):8000" -h /go/modules
	with_libraries /bin/sh /usr/bin/install |
		tar -C / -c --dereference -T - go/{root,cache} etc/ssl/certs/ca-certificates.crt --no-recursion tmp |
		docker import --change "ENV PATH=/go/root/bin:/usr/bin GOPATH=/go/path GOCACHE=/go/cache GOPROXY=http://$(docker_host):8000" - golang:1.27
	docker rmi --force kith:0.10.0
	(cd /source && DOCKER_BUILDKIT=1 prints . at env 'docker build -t kith:0.10.0 .')
}

# The image has the port, the user and the stop signal of the original. Its page /slow takes 15 s.
nginx_image=nginxinc/nginx-unprivileged:1.30
import_nginx() {
	mkdir /pages
	echo hello >/pages/index.html
	head -c 15000 /dev/urandom >/pages/slow
	cat >/pages/nginx.conf <<-END
		daemon off; pid /tmp/pid; events {}
		http {
			$(printf '%s_temp_path /tmp; ' client_body proxy fastcgi uwsgi scgi)
			server { listen 8080; root /pages; access_log off; location /slow { limit_rate 1000; } }
		}
	END
	with_libraries /usr/sbin/nginx | tar -C / -c --dereference -T - pages --no-recursion tmp | docker import - nginx:files
	docker build --quiet --tag $nginx_image - <<-END
		FROM nginx:files
		USER 101
		STOPSIGNAL SIGQUIT
		CMD ["/usr/sbin/nginx", "-e", "stderr", "-c", "/pages/nginx.conf"]
	END
}

# request PAGE… fetches pages of @web over one connection, and compares them.
request() { curl --silent --show-error --max-time 60 "${@/#/http://localhost:8080/}" | cmp - <(cat "${@/#//pages/}"); }

# forward_web lasts until the process $forward is killed.
forward_web() {
	kith forward 8080 @web >/dev/null 2>&1 &
	forward=$!
	eventually request index.html
}

test_compose() {
	local download
	mkdir -p ~/.docker/cli-plugins
	ln -s "$(command -v docker-compose)" ~/.docker/cli-plugins/
	example deploy/README.md#compose
	forward_web
	curl --silent --show-error --no-buffer --output /tmp/slow http://localhost:8080/slow &
	download=$!
	eventually test -s /tmp/slow
	prints . env -C deploy/compose docker compose down
	wait $download
	cmp /tmp/slow /pages/slow
	kill "$forward"
	echo "Compose: nginx is a service, and completes a request of 15 s while it is stopped"
}

# daemon COMMAND… runs a program until the system ends.
daemon() { systemd-run --quiet --unit "$1" --property Restart=on-failure --working-directory "$PWD" "$(command -v "$1")" "${@:2}"; }

host=198.18.0.1
start_control_plane() {
	ip link add pods type bridge && ip address add $host/24 dev pods && ip link set pods up
	openssl ecparam -name prime256v1 -genkey -out accounts.key
	echo 'test,admin,1,system:masters' >tokens.csv
	kubectl config set-cluster test --server https://$host:6443 --insecure-skip-tls-verify
	kubectl config set-credentials admin --token test
	kubectl config set-context test --cluster test --user admin
	kubectl config use-context test
	systemctl start etcd
	daemon kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address $host --token-auth-file tokens.csv \
		--service-cluster-ip-range 198.19.0.0/24 --service-account-issuer test --kubelet-preferred-address-types InternalIP \
		--service-account-key-file accounts.key --service-account-signing-key-file accounts.key
	eventually kubectl get --raw /readyz
	daemon kube-controller-manager --kubeconfig "$KUBECONFIG" --leader-elect=false
	daemon kube-scheduler --kubeconfig "$KUBECONFIG" --leader-elect=false
	printf '.:53 {\n bind %s\n kubernetes cluster.local {\n kubeconfig %s test\n }\n}\n' $host "$KUBECONFIG" >Corefile
	daemon coredns
}

start_kubelet() {
	# Each pod has a container that only waits. Its usual image is in a registry.
	tar -C /bin -c busybox | docker import --change 'ENTRYPOINT ["/busybox", "sleep", "inf"]' - pause:1
	docker save pause:1 kith:0.10.0 $nginx_image | ctr --namespace k8s.io images import -
	cat >/etc/containerd/config.toml <<-END
		version = 2
		[plugins."io.containerd.grpc.v1.cri"]
		sandbox_image = "docker.io/library/pause:1"
		restrict_oom_score_adj = true
		cni.bin_dir = "/usr/lib/cni"
	END
	mkdir -p /etc/cni/net.d
	echo '{"cniVersion": "0.4.0", "name": "pods", "type": "bridge", "bridge": "pods",
		"ipam": {"type": "host-local", "subnet": "198.18.0.0/24"}}' >/etc/cni/net.d/pods.conf
	systemctl restart containerd
	iptables --policy FORWARD ACCEPT # Docker has set DROP, also between pods
	# The kubelet wants to read the log of the kernel and change its settings, but the kernel is that of the
	# host. It gets files instead.
	ln -s null /dev/kmsg
	for setting in vm/{overcommit_memory,panic_on_oom} kernel/{panic,panic_on_oops,keys/root_max{keys,bytes}}; do
		cat "/proc/sys/$setting" >"${setting##*/}"
		mount --bind "${setting##*/}" "/proc/sys/$setting"
	done
	cat >kubelet.yaml <<-END
		apiVersion: kubelet.config.k8s.io/v1beta1
		kind: KubeletConfiguration
		authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
		authorization: {mode: AlwaysAllow}
		clusterDomain: cluster.local
		clusterDNS: [$host]
		resolvConf: ""
		cgroupsPerQOS: false
		enforceNodeAllocatable: []
		evictionHard: {nodefs.available: 0%}
		imageGCHighThresholdPercent: 100
		failSwapOn: false
	END
	daemon kubelet --config kubelet.yaml --kubeconfig "$KUBECONFIG" --node-ip $host --hostname-override test
	eventually kubectl wait --for condition=Ready node/test
}

add_volume() {
	mkdir -p "/volumes/$1"
	kubectl apply -f - <<-END
		apiVersion: v1
		kind: PersistentVolume
		metadata: {name: volume-$1}
		spec:
		  capacity: {storage: 1Gi}
		  accessModes: [ReadWriteOnce]
		  local: {path: /volumes/$1}
		  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}
	END
}

start_kubernetes() {
	export KUBECONFIG=/test/kubeconfig
	start_control_plane >/dev/null
	start_kubelet >/dev/null
}

test_kubernetes() {
	for n in 0 1 2; do add_volume $n >/dev/null; done
	example deploy/README.md#kubernetes
	eventually prints 'members +4, 4 alive' kubectl exec kith-0 -- kith status
	kubectl rollout restart statefulset kith >/dev/null
	kubectl rollout status statefulset kith --timeout 5m >/dev/null
	eventually prints 'members +4, 4 alive' kubectl exec kith-0 -- kith status
	kubectl delete --filename deploy/kubernetes/kith.yaml --cascade=foreground >/dev/null
	echo "Kubernetes: three invited members find each other, also after a restart of all"
}

# load PAUSE PAGE… starts a request after each pause until /tmp/rolled exists, and prints their results.
load() {
	until [ -e /tmp/rolled ]; do
		if request "${@:2}" 2>&1; then echo "ok ${*:2}"; else echo "failed ${*:2}"; fi &
		sleep "$1"
	done
	wait
}

test_sidecar() {
	local old loads=()
	example deploy/README.md#a-sidecar
	forward_web
	mapfile -t old < <(kubectl get pods --selector app=web --output name)
	load 0.1 index.html >>/tmp/results &
	loads+=($!)
	load 1 slow index.html >>/tmp/results &
	loads+=($!)
	at env 'kubectl rollout restart deployment web' >/dev/null
	kubectl rollout status deployment web --timeout 5m >/dev/null
	kubectl wait --for delete --timeout 5m "${old[@]}" >/dev/null
	touch /tmp/rolled
	wait "${loads[@]}"
	if grep -v '^ok' /tmp/results; then fail "requests have failed during the rolling restart"; fi
	grep -q slow /tmp/results
	kill "$forward"
	kubectl delete --filename deploy/kubernetes/sidecar.yaml --cascade=foreground >/dev/null
	echo "Kubernetes: a restart of the sidecars fails none of $(wc -l </tmp/results) connections, $(grep -c slow /tmp/results) of them of 15 s"
}

test_docker
start_signer "$(docker_host)"
test_docker_fleet
test_image "the archives"
build_from_source >/dev/null
test_image "the source"
import_nginx >/dev/null
test_compose
stop_signer

start_kubernetes
start_signer $host
test_kubernetes
test_sidecar
stop_signer
rmdir /sys/fs/cgroup/*/{docker,k8s.io} 2>/dev/null || true # they would outlive this system; few hierarchies have both
