# shellcheck shell=bash
# proxies.sh - runs nginx and HAProxy before the nodes, for mount tests that have sourced cluster.sh.
#
# Each runs twice: with Debian's defaults and only the list of nodes, and as docs/reference/http-api.md says. They listen
# on the loopback address, and reach the nodes with TLS.
# shellcheck disable=SC2154 # variables of cluster.sh

PATH=$PATH:/usr/sbin:$SOURCE/build-servers # see etc/cluster/deps.sh
# shellcheck disable=SC2034 # for the tests
PROXIES=(nginx-default nginx-manual haproxy-default haproxy-manual)
BESIDE_PROXIES=(env) # runs a command in the network of the proxies
proxy_dir=$work/proxies
declare -A proxy_url=()

need_proxies() { # PROGRAM...
	local program
	for program in "$@"; do
		command -v "$program" >/dev/null || skip_all "no $program"
	done
}

with_addresses() { # HOST:PORT NODE...
	sed -e "s|/etc/coordfs|$proxy_dir|" -e "s/:\?443 /$1 /" -e "s/n1:8081/$2/" -e "s/n2:8081/$3/" -e "s/n3:8081/$4/"
}

# of_the_manual LANGUAGE PORT NODE...: prints the block of that language, with the addresses and the files of the test.
of_the_manual() {
	sed -n "/^\`\`\`$1\$/,/^\`\`\`\$/p" "$SOURCE/docs/reference/http-api.md" |
		sed '/^```/d' | with_addresses "127.0.0.1:$2" "${@:3}"
}

nginx-default() { # PORT NODE...
	echo "upstream coordfs { $(printf 'server %s; ' "${@:2}")}"
	echo "server { listen 127.0.0.1:$1; location / { proxy_pass https://coordfs; } }"
}

nginx-manual() { of_the_manual nginx "$@"; }

haproxy-default() { # PORT NODE...
	local node
	printf '%s\n' "listen coordfs" "bind 127.0.0.1:$1" "balance roundrobin"
	for node in "${@:2}"; do
		echo "server $node $node ssl verify none"
	done
}

haproxy-manual() { of_the_manual haproxy "$@"; }

# These two take their configuration from standard input, put Debian's settings around it, and log each request.
run_nginx() { # FILE WITHOUT ITS SUFFIX
	cat >"$1.conf" <<-END
		daemon off; master_process off; pid $1.pid; events { worker_connections 768; }
		http {
			sendfile on; tcp_nopush on; gzip on; access_log $1.log;
			$(printf "%s_temp_path $1.tmp; " client_body proxy fastcgi uwsgi scgi)
			$(cat)
		}
	END
	exec "${BESIDE_PROXIES[@]}" nginx -c "$1.conf" -e stderr
}

run_haproxy() { # FILE WITHOUT ITS SUFFIX
	cat >"$1.conf" <<-END
		global
			log stdout format raw local0
			maxconn 500
			nbthread 1
		defaults
			log global
			mode http
			option httplog
			timeout connect 5000
			timeout client 50000
			timeout server 50000
		$(cat)
	END
	exec "${BESIDE_PROXIES[@]}" haproxy -db -f "$1.conf" >>"$1.log"
}

# proxy_curl PROXY PATH [CURL-OPTION...]
proxy_curl() { "${BESIDE_PROXIES[@]}" curl -s --cacert "$proxy_dir/proxy.pem" "${@:3}" "${proxy_url[$1]}$2"; }

proxy_certify() { # ADDRESS
	mkdir "$proxy_dir"
	"$BUILD/coordctl" --socket "$cluster/node1/http.sock" ca >"$proxy_dir/ca.pem"
	openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=proxy \
		-addext "subjectAltName=IP:$1" -keyout "$proxy_dir/proxy.pem.key" -out "$proxy_dir/proxy.pem"
}

# proxy_start PROXY PORT NODE...: it runs until the case ends. A node is HOST:PORT.
proxy_start() {
	[ -e "$proxy_dir" ] || proxy_certify 127.0.0.1
	case $1 in
	*-default) proxy_url[$1]=http://127.0.0.1:$2 ;;
	nginx-manual) proxy_url[$1]=https://127.0.0.1:$2/coordfs ;;
	haproxy-manual) proxy_url[$1]=https://127.0.0.1:$2 ;;
	esac
	"$@" >"$proxy_dir/$1.own"
	"run_${1%-*}" "$proxy_dir/$1" <"$proxy_dir/$1.own" &
	wait_until 20 proxy_curl "$1" /healthz -f -m 5
}

proxies_start() { # FIRST PORT, NODE...
	local i
	for i in "${!PROXIES[@]}"; do
		proxy_start "${PROXIES[i]}" $(($1 + i)) "${@:2}"
	done
}

# exec_through PROXY ARGUMENT...: becomes coordctl, with the token in $work/http-token. It ends with its parent.
exec_through() {
	exec setpriv --pdeathsig KILL "${BESIDE_PROXIES[@]}" "$BUILD/coordctl" --url "${proxy_url[$1]}" --ca "$proxy_dir/proxy.pem" \
		--token-file "$work/http-token" "${@:2}"
}

through() { (exec_through "$@"); }

# start_through WHO PROXY ARGUMENT...: the output and errors of coordctl go to $work/WHO.
start_through() {
	(set +x && exec_through "${@:2}" >"$work/$1" 2>&1) &
	# shellcheck disable=SC2034 # of cluster.sh
	process[$1]=$!
}
