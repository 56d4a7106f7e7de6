# shellcheck shell=bash
# What the recipes of the APIs share. UNIT, OWNER, CA_FILE, CONFIGS (all that they read), WORKERS (units), MANAGED, LOCKS
# (memcached's address:port ...); schema: DATABASE_HOST; ready: URL, PROBE (what is asked there), BACKENDS, KEYSTONE.
# configure: IF_EMULATED (variables for the unit on an emulated node), OVERRIDES (their file).

stage() { printf '%s' "${HALAB_STEP%%.*}"; }

# ask_memcached LINE: its answer, of the first of LOCKS (address:port ...) that can be reached.
ask_memcached() {
    local place line=''
    for place in $LOCKS; do
        { exec 6<>"/dev/tcp/${place%:*}/${place##*:}"; } 2>/dev/null || continue
        printf '%b\r\n' "$1" >&6
        IFS= read -r -t 10 line <&6 || :
        exec 6>&-
        printf '%s\n' "${line%$'\r'}"
        return
    done
}

turn_taken() {
    local answer
    answer=$(ask_memcached "add halab-turn-$1 0 600 1\r\n1")
    printf 'memcached says %s\n' "${answer:-nothing}"
    [ "$answer" != NOT_STORED ]
}

# in_turn UNIT COMMAND...: what may restart a unit that runs is done on one node after the other; the lock is in memcached,
# whose `add` is atomic, and with it no longer than ten minutes. At once where the unit is down, or no memcached answers.
in_turn() {
    local unit=$1
    shift
    if systemctl is-active --quiet "$unit"; then
        retry_until 900 "this node's turn with $unit" turn_taken "$unit"
        # shellcheck disable=SC2064
        trap "ask_memcached 'delete halab-turn-$unit'" EXIT
    fi
    "$@"
}

# with_files COMMAND...: the command with the files that the running service and its workers depend on.
# shellcheck disable=SC2086
with_files() { "$@" $CONFIGS; }

configure_api() {
    secret_file CA_PEM "$CA_FILE" root root 0644
    if [ -e /etc/halab/emulated ] && [ -n "${OVERRIDES:-}" ]; then put_file "$OVERRIDES" root root 0644 "$IF_EMULATED"; fi
    reload_units
    if [ -n "$MANAGED" ]; then
        in_turn "$UNIT" with_files refresh_unit "$UNIT" restart
    fi
    say "$(stage): configured"
}

configure() { configure_api; }

start() {
    in_turn "$UNIT" with_files converge_unit "$UNIT"
    # Those that came with the API are there; one that was stopped since comes back.
    # shellcheck disable=SC2086
    [ -z "$WORKERS" ] || systemctl --no-block start $WORKERS
    say "$(stage): running"
}

# as_user COMMAND...: as the service's own user, with its home, and with the user's code before that is in use.
as_user() {
    local release
    release=$(release_folder)
    runuser -u "$OWNER" -- env --chdir="/var/lib/$OWNER" "HOME=/var/lib/$OWNER" "PYTHONPATH=$(own_code)" \
        "PATH=${release:+$release/bin:}$PATH" "$@"
}

# release_folder: that of the build which the service runs here, or else IN_RELEASE. Nothing for Debian's packages.
release_folder() { printf '%s' "${IN_RELEASE:-$(readlink "$CURRENT/$OWNER")}"; }

own_code() {
    local file=$OWN/pythonpath
    [ -z "$(release_folder)" ] || file+=-release
    [ ! -e "$file" ] || cat "$file"
}

# is_ahead NAME REVISIONS: other code has migrated the database. Alembic refuses a revision that it does not have.
is_ahead() {
    local folders folder revision release library=/usr/lib/python3/dist-packages
    release=$(release_folder)
    [ -z "$release" ] || library=$(compgen -G "$release/lib/python3.*/site-packages")
    IFS=: read -ra folders <<<"$(own_code)"
    for folder in "${folders[@]}" "$library"; do
        [ -d "$folder/$OWNER" ] || continue
        for revision in $2; do
            if ! grep -rqF --include='*.py' -e "$revision" "$folder/$OWNER"; then
                note "the migration $revision stays in the database $1, although the code no longer has it;" \
                    "until the stack is built anew, no other migration of $1 can run"
                return 0
            fi
        done
        break
    done
    return 1
}

# at_head NAME SECRET: the database NAME is at the versions that this image's packages make it (noted there when the
# image was built). With the user's code, MIGRATIONS is set and the image's versions do not count. Nor do they for
# another release than the image's. CODE_FOR is the folder of the build for which the user's code is meant: until the
# service runs that build, the migrations are left to the upgrade.
at_head() {
    local seen noted=/usr/share/halab/schema
    [[ -z ${CODE_FOR:-} || $CODE_FOR == "$(release_folder)" ]] || return 0
    retry_until 300 "the database $1 through its VIP" database "$1" "$2" -e 'SELECT 1'
    seen=$(database "$1" "$2" -e 'SELECT version_num FROM alembic_version ORDER BY 1') || return 1
    if [[ -z ${MIGRATIONS:-} && -s $noted/$1 && $seen == "$(<"$noted/$1")" ]] && runs_release_of_image; then return; fi
    is_ahead "$1" "$seen"
}

runs_release_of_image() {
    local release
    release=$(release_folder)
    [ -z "$release" ] || grep -qsxF "$release" /usr/share/halab/schema/release
}

# write_database COMMAND...: up to three tries, since a member that joins Galera may cost one its connection.
write_database() {
    "$@" || { sleep 2 && "$@"; } || { sleep 10 && "$@"; } || fail "$* failed; see $HALAB_LOG/$HALAB_STEP.log"
}

# schema_by COMMAND...: the service's one database at the versions that the packages need; the command brings it there.
schema_by() {
    if at_head "$OWNER" "${OWNER^^}_DB"; then
        say "$(stage): schema at head, as the image brought it"
        return
    fi
    write_database as_user "$@"
    say "$(stage): schema at head"
}

# token USER PROJECT SECRET: keystone's token for a password, on stdout; else why there is none.
token() {
    local answer token
    answer=$(curl -sS -D - -o /dev/null --max-time 60 --cacert "$CA_FILE" -H 'Content-Type: application/json' \
        --data-binary @- "$KEYSTONE/v3/auth/tokens" <<BODY
{"auth": {"identity": {"methods": ["password"], "password": {"user": {"name": "$1", "domain": {"id": "default"},
"password": "$(secret "$3")"}}}, "scope": {"project": {"name": "$2", "domain": {"id": "default"}}}}}
BODY
    ) || return 1
    token=$(sed -n 's/^x-subject-token: *\([^[:space:]]*\).*/\1/Ip' <<<"$answer")
    if [ -z "$token" ]; then
        printf 'no token for %s: %s\n' "$1" "${answer%%$'\r'*}"
        return 1
    fi
    printf '%s' "$token"
}

# probe TOKEN: the path of what is asked with it. What some list is a project's, whose id is in the path.
probe() {
    local projects
    if [[ $PROBE != *'%(project_id)s'* ]]; then
        printf '%s' "$PROBE"
        return
    fi
    projects=$(printf 'X-Auth-Token: %s\n' "$1" |
        curl -sS -f --max-time 60 --cacert "$CA_FILE" -H @- "$KEYSTONE/v3/auth/projects") || return 1
    [[ $projects =~ \"id\":\ *\"([0-9a-f]+)\" ]] || return 1
    printf '%s' "${PROBE/'%(project_id)s'/${BASH_REMATCH[1]}}"
}

# A token for the service's own user is enough to be let in; 200 is the answer that counts.
listing() {
    local token path code
    if ! token=$(token "$OWNER" service "${OWNER^^}_USER"); then
        printf '%s\n' "$token"
        return 1
    fi
    path=$(probe "$token") || return 1
    code=$(printf 'X-Auth-Token: %s\n' "$token" |
        curl -sS -o /dev/null -w '%{http_code}' --max-time 60 --cacert "$CA_FILE" -H @- "$URL$path") || return 1
    printf '%s answered %s\n' "$URL$path" "$code"
    [ "$code" = 200 ]
}

backends_answer() {
    local backend
    for backend in $BACKENDS; do
        retry_until 900 "$(stage) at $backend" curl -sS -f -o /dev/null --max-time 30 "$backend"
    done
}

# answers [COMMAND...]: every backend does, and the command, else a list, through the VIP.
answers() {
    backends_answer
    retry_until 900 "an answer of $URL$PROBE" "${@:-listing}"
}

ready() {
    answers
    say "$(stage): answers at $URL"
}
