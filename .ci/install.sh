#!/usr/bin/env bash
# install.sh DIR PROGRAM… installs those of the programs that are missing. Debian's packages are installed on this
# machine, and those from conda-forge and npm into DIR; the caller adds DIR/conda/bin and DIR/node_modules/.bin to PATH.
#
# Debian's packages start and enable their servers, such as sshd and PostgreSQL, wherever systemd runs. On such a
# machine the script only adds their names to DIR/missing and fails, unless the variable CI is set.
set -euo pipefail
dir=$1
shift

# The Debian package of a program has the same name, unless it is listed here.
declare -A debian=(
	[certtool]=gnutls-bin
	[cfssl]=golang-cfssl
	[dig]=bind9-dnsutils
	[dnsmasq]=dnsmasq-base # without the service
	[gtlsserver]=ngtcp2-server
	[ip]=iproute2
	[minetestserver]=minetest-server
	[miniupnpd]=miniupnpd-nftables
	[mkfs.exfat]=exfatprogs
	[mount.exfat-fuse]=exfat-fuse
	[nc.openbsd]=netcat-openbsd
	[nft]=nftables
	[ping]=iputils-ping
	[promtool]=prometheus
	[protoc]=protobuf-compiler
	[easyrsa]=easy-rsa
	[postgres]=postgresql
	[qemu-aarch64]=qemu-user
	[security_file_certgen]=squid-openssl # the package squid cannot inspect TLS
	[ssh]=openssh-client
	[sshd]=openssh-server
	[sysctl]=procps
	[systemd-nspawn]=systemd-container
	[tinyproxy]=tinyproxy-bin
	[wg]=wireguard-tools
	[x86_64-w64-mingw32-gcc]=gcc-mingw-w64-x86-64-win32
)
declare -A npm=([tsc]=typescript@7.1.2 [pyright]=pyright@1.1.414 [bun]=bun@1.5.0 [deno]=deno@2.9.10 [verdaccio]=verdaccio@6.10.4)
declare -A conda=([actionlint]=actionlint=1.7.12 [grpcurl]=grpcurl=1.9.3 [node]=nodejs=26 [npm]=nodejs=26 [ruff]=ruff=0.16.9 [vault]=vault=2.0.1)

# Debian installs some programs outside the PATH, and its Python libraries have no program.
is_installed() {
	local postgres=(/usr/lib/postgresql/*/bin)
	if [[ $1 == python3-* ]]; then
		[ "$(dpkg-query -W -f '${db:Status-Status}' "$1" 2>/dev/null)" = installed ]
		return
	fi
	if [[ $1 == node || $1 == npm ]]; then # Debian's are too old
		command -v "$1" >/dev/null && [ "$(node -p 'parseInt(process.versions.node)')" -ge 26 ]
		return
	fi
	PATH=$PATH:/usr/games:/usr/share/easy-rsa:/usr/lib/wine:/usr/lib/squid:${postgres[0]} command -v "$1" >/dev/null
}

from_debian=() from_npm=() from_conda=()
for program; do
	if [ -n "${npm[$program]:-}" ]; then
		[ -x "$dir/node_modules/.bin/$program" ] || from_npm+=("${npm[$program]}") # another version reports other errors
	elif is_installed "$program"; then
		continue
	elif [ -n "${conda[$program]:-}" ]; then
		from_conda+=("${conda[$program]}")
	else
		from_debian+=("${debian[$program]:-$program}")
	fi
done

if [ ${#from_debian[@]} -gt 0 ]; then
	if [ -d /run/systemd/system ] && [ -z "${CI:-}" ]; then
		printf '%s\n' "${from_debian[@]}" >>"$dir/missing"
		echo "$0: these Debian packages are missing: ${from_debian[*]}" >&2
		echo "$0: they were not installed, because systemd would start the servers among them" >&2
		exit 1
	fi
	echo "installing ${from_debian[*]}"
	sudo=()
	[ "$(id -u)" = 0 ] || sudo=(sudo)
	"${sudo[@]}" apt-get update -qq
	# RUNLEVEL=1 can stop only SysV init scripts from starting servers; systemd ignores it. In Debian's container
	# images, /usr/sbin/policy-rc.d prevents all starts.
	"${sudo[@]}" env RUNLEVEL=1 DEBIAN_FRONTEND=noninteractive \
		apt-get install -y -qq --no-install-recommends "${from_debian[@]}" >/dev/null
fi
if [ ${#from_conda[@]} -gt 0 ]; then
	if ! command -v micromamba >/dev/null; then
		echo "$0: Debian has no recent package for ${from_conda[*]}; install it, or micromamba, which gets it from conda-forge" >&2
		exit 1
	fi
	action=create
	[ ! -d "$dir/conda" ] || action=install # create would remove the programs of an earlier stage
	micromamba "$action" -q -y -p "$dir/conda" -c conda-forge "${from_conda[@]}"
fi
if [ ${#from_npm[@]} -gt 0 ]; then
	npm install --prefix "$dir" --silent --no-audit --no-fund "${from_npm[@]}"
fi
