#!/bin/sh
# Does the steps before and after "docker compose up" for the recipes of the justfile. Each step can be repeated, and
# keeps the files and data that exist. It needs only Docker with Compose. See docs/setup/containers.md.
#
#   stack.sh prepare SITE…       creates the directories of the sites and .env for compose.yaml
#   stack.sh show SITE…          prints the address and the API key of the sites of compose.yaml
#   stack.sh scale               prints flags for "docker compose up" with the profiles in COMPOSE_PROFILES
#   stack.sh small-up SITE…      sets up and starts the sites of compose.small.yaml, and prints the same
#
# SITE is site-a or site-b. Name site-a first if both are new.
set -eu
cd "$(dirname "$0")/../.."
umask 077

fail() {
	echo "$*" >&2
	exit 1
}

small() { docker compose --file compose.small.yaml --profile site-b "$@"; }

# variable NAME prints a variable as Compose finds it: in the environment, or else in .env.
variable() {
	if ! printenv "$1" && [ -e .env ]; then
		sed -n "s/^ *\(export  *\)\{0,1\}$1 *[=:] *//p" .env | tail -n 1 | sed 's/  *#.*//' | tr -d "\"'\r"
	fi
}

# add_variable NAME VALUE appends a line to .env.
add_variable() {
	if [ -s .env ] && [ -n "$(tail -c 1 .env)" ]; then
		echo >>.env
	fi
	echo "$1=$2" >>.env
}

# check_identity warns about settings in .env that cannot apply, because the certificates contain them.
check_identity() {
	for fixed in FEDERATION_SITE_ID=site-a FEDERATION_SITE_TIER=primary FEDERATION_PRIMARY=site-a; do
		value=$(variable "${fixed%=*}")
		if [ -n "$value" ] && [ "$value" != "${fixed#*=}" ]; then
			echo "warning: ${fixed%=*}=$value is ignored: the sites are site-a, the primary, and site-b" >&2
		fi
	done
}

# authority NETWORK ARGUMENT… runs "auroramesh authority" for the directory sites. Its output describes steps that
# compose.yaml does, so only its errors are printed.
authority() {
	network=$1
	shift
	docker run --rm --network "$network" --user "$(id -u):$(id -g)" --volume "$PWD/sites:/sites" "$image" authority \
		"$@" --dir /sites --at /etc/auroramesh --store-dir /var/lib/nats --listen 0.0.0.0:4222 >/dev/null
}

# create SITE creates the directory of a site.
create() {
	mkdir -p sites
	if [ "$1" = site-a ]; then
		authority none init --primary site-a --host nats
	else
		# If the NATS server of site-a runs, the command reloads it through the network of its container.
		server=$(docker compose ps --quiet --status running nats)
		network=${server:+container:$server}
		authority "${network:-none}" enrol site-b --host nats-b --hub nats:7422
	fi
	echo "Created sites/$1."
}

prepare() {
	check_identity
	# Compose cannot read compose.yaml without the directories. Both files name the same image.
	image=$(small config --images site-a)
	if ! docker image inspect "$image" >/dev/null 2>&1; then
		small build site-a
	fi
	for site in "$@"; do
		if [ ! -e "sites/$site/site.env" ]; then
			small build --quiet site-a # the image may be older than this script
			create "$site"
		fi
	done
	if [ -z "$(variable POSTGRES_PASSWORD)" ]; then
		project=$(docker compose config | sed -n 's/^name: //p')
		volumes=$(docker volume ls --quiet --filter "name=^${project}_postgres")
		[ -z "$volumes" ] || fail "The Compose project $project has a database, but POSTGRES_PASSWORD is not set." \
			"Write its password to .env, or delete its data: docker compose --profile site-b down --volumes"
		password=$(od -An -N24 -tx1 /dev/urandom)
		add_variable POSTGRES_PASSWORD "$(echo "$password" | tr -d ' \n')"
		echo "Wrote a password for the databases to .env."
	fi
	# The justfile sets these two as well. In .env, they also apply to "docker compose" without just.
	grep -qs '^AURORA_UID=' .env || add_variable AURORA_UID "$(id -u)"
	grep -qs '^AURORA_GID=' .env || add_variable AURORA_GID "$(id -g)"
}

# print_site SITE FILE COMMAND… prints the address and the API key of a site. COMMAND runs auroramesh with the database
# of the site. The site stores only the hash of a key, so FILE contains the key. Only a site without keys gets a new
# one: a revoked key is not replaced.
print_site() {
	site=$1 file=$2
	shift 2
	keys=$("$@" api-key list --all --no-headers </dev/null)
	if [ -z "$keys" ]; then
		created=$("$@" api-key create --name admin --scope admin </dev/null 2>&1) || fail "$created"
		mkdir -p sites
		echo "$created" | awk '$1 == "Key:" { print $2 }' >"$file"
		keys=$("$@" api-key list --all --no-headers </dev/null)
	fi
	if [ "$site" = site-a ]; then
		port=$(variable AURORA_API_PORT) default=8000
	else
		port=$(variable AURORA_API_PORT_B) default=8002
	fi
	port=${port:-$default}
	printf '\n%s\n  Console and API: http://localhost:%s\n' "$site" "${port%-*}"
	if [ -s "$file" ] && echo "$keys" | grep -q "^$(cut -d _ -f 2 "$file")  *good "; then
		echo "  API key: $(cat "$file") (also in $file)"
	else
		echo "  The site has API keys already. To create another one:"
		echo "  $* api-key create --name NAME --scope admin"
	fi
}

show() {
	for site in "$@"; do
		service=migrate
		[ "$site" = site-a ] || service=migrate-b
		print_site "$site" "sites/$site.api-key" docker compose run --rm --no-deps -T "$service"
	done
}

# scale prints the flags for "docker compose up" that leave out the functions that cannot run because their site has
# FEDERATION_ENABLED=false, or because the key of the authority is kept offline.
scale() {
	if [ ! -e sites/ca.key ]; then
		echo "warning: sites/ca.key is missing, so no site can join or renew its certificate" >&2
		printf -- '--scale authority=0 '
	fi
	config=$(docker compose config)
	echo "$config" | awk '
		/^ ? ?[^ ]/ { service = $1; sub(/:$/, "", service); alone = 0 }
		$1 == "FEDERATION_ENABLED:" && tolower($2) ~ /^"?(false|f|0)"?$/ { alone = 1 }
		$1 == "auroramesh.needs:" && alone { printf "--scale %s=0 ", service }'
}

# succeeds CODE COMMAND… reports whether a command succeeds, and keeps its output in $out. Any exit code but 0 and CODE
# ends the script.
succeeds() {
	expected=$1
	shift
	out=$("$@" </dev/null 2>&1) && return
	[ $? = "$expected" ] || fail "$out"
	return 1
}

small_up() {
	check_identity
	small build site-a
	conflict=4 not_found=3 # exit codes of auroramesh
	for site in "$@"; do
		# After "docker compose up" without this script, a container runs a single site, which needs a restart.
		if [ "$site" = site-a ]; then
			if succeeds $conflict small run --rm -T site-a init site-a --host site-a; then
				small stop site-a
			fi
		elif ! succeeds $not_found small run --rm -T site-b config show ||
			echo "$out" | grep -q '^FEDERATION_PRIMARY  *site-b '; then
			small stop site-b
			token=$(small exec -T site-a /auroramesh invite site-b --token-only </dev/null)
			echo "$token" | small run --rm -T site-b join - >/dev/null
		fi
		small up --detach --wait "$site"
	done
	for site in "$@"; do
		print_site "$site" "sites/small-$site.api-key" \
			docker compose --file compose.small.yaml exec -T "$site" /auroramesh
	done
}

usage='usage: stack.sh prepare|show|scale|small-up [SITE…]'
[ $# -ge 1 ] || fail "$usage"
step=$1
shift
for site in "$@"; do
	[ "$site" = site-a ] || [ "$site" = site-b ] || fail "invalid site \"$site\": use site-a or site-b"
done
case $step in
prepare) prepare "$@" ;;
show) show "$@" ;;
scale) scale ;;
small-up) small_up "$@" ;;
*) fail "$usage" ;;
esac
