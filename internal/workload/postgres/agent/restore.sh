# The restore_command of a restore: NAME PATH. clusd puts these definitions before it:
#   from_repository   a function that takes NAME and PATH
#   waldump, work     the program pg_waldump, and a directory

# PostgreSQL takes a status below 126 for the end of the archive.
fail() {
	printf '%s\n' "$1" >"$work/failure"
	exit 200
}

said=$(from_repository "$1" "$2" 2>&1)
case $? in
0) ;;
1) exit 1 ;;
*) fail "$said" ;;
esac
case $1 in *.history) exit 0 ;; esac

# A replayed CREATE TABLESPACE would write to the files of the original.
ln -sf "$PWD/$2" "$work/$1"
"$waldump" --rmgr=Tablespace "$work/$1" 2>/dev/null | sed -n 's/.* desc: CREATE \([0-9]*\) "\(.*\)"$/\1 \2/p' >"$work/tablespaces"
rm "$work/$1"
while read -r oid place; do
	if [ ! -e "pg_tblspc/$oid" ] && [ -n "$(ls -A "$place" 2>/dev/null)" ]; then
		fail "the WAL creates a tablespace in $place, which is in use: restore from a later backup, or on other nodes"
	fi
done <"$work/tablespaces"
echo "$1" >>"$work/replayed"
