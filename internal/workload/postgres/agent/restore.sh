# The restore_command of a restore: NAME PATH. clusd puts these definitions before it:
#   from_repository        a function that takes NAME and PATH
#   waldump, controldata   the programs pg_waldump and pg_controldata
#   work                   a directory for what clusd reads afterwards
#   scratch                true if nothing may be written outside the data directory

case $1 in *.history)
	# The server asks for the same file again for each prepared transaction.
	[ -e "$work/$1" ] && exec cp "$work/$1" "$2"
	# It asks for the file of its new timeline between the end of its replay and its promotion, which
	# overwrites the original's settings in the control file. A read may meet a write.
	for _ in 1 2 3; do
		"$controldata" -D . >"$work/control"
		grep -q WARNING "$work/control" || break
	done
	said=$(from_repository "$1" "$2" 2>&1)
	case $? in
	0)
		cp "$2" "$work/$1" || rm -f "$work/$1"
		exit 0
		;;
	1) exit 1 ;;
	esac
	printf '%s\n' "$said" >"$work/failure"
	exit 200 # PostgreSQL takes a status below 126 for a missing file
	;;
esac

# The replay ends before a segment that fails, which does no harm if the target comes first. The
# server must not take that segment from an older timeline instead.
place=${1#????????}
grep -qsx "$place" "$work/failed" && exit 1
fail() {
	printf '%s\n' "$1" >"$work/failure"
	echo "$place" >>"$work/failed"
	exit 1
}

miss() {
	echo "$1" >>"$work/missed"
	exit 1
}

# A second run must end where the first has, although the archive may have grown.
if [ -e "$work/again" ] && ! grep -qx "$1" "$work/replayed"; then
	miss "$1"
fi
said=$(from_repository "$1" "$2" 2>&1)
case $? in
0) ;;
1) miss "$1" ;;
*) fail "$1 cannot be read: $said" ;;
esac

# A replayed CREATE TABLESPACE would write to the files of the original.
ln -sf "$PWD/$2" "$work/$1"
"$waldump" --rmgr=Tablespace "$work/$1" 2>/dev/null | sed -n 's/.* desc: CREATE \([0-9]*\) "\(.*\)"$/\1 \2/p' >"$work/tablespaces"
rm "$work/$1"
while read -r oid location; do
	if [ -z "$location" ] || [ "$(readlink "pg_tblspc/$oid")" = "$location" ]; then
		continue # it is inside the directory, or this replay has made it
	elif $scratch; then
		fail "$1 creates a tablespace in $location, where a test must not write: take a backup first"
	elif [ -n "$(ls -A "$location" 2>/dev/null)" ]; then
		fail "$1 creates a tablespace in $location, which is in use: restore from a later backup, or on other nodes"
	elif ! mkdir -p "$location" 2>/dev/null; then
		fail "$1 creates a tablespace in $location, which is missing: create it for the account $USER"
	fi
done <"$work/tablespaces"
echo "$1" >>"$work/replayed"
