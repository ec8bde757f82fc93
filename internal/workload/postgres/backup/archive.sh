# The archive_command of a member: PATH NAME [kept]. With "kept", clusd calls it for a file that was
# set aside, or while there is no primary. clusd puts these definitions before it:
#   to_repository, to_own_archive   functions that take PATH and NAME
#   timeline                        that of the primary, as the names of its files begin
#   receipt_prefix, receipt         what to write where after each segment
#   aside, work                     directories

inherited=true
case $3$2 in "$timeline"*) inherited=false ;; esac

# A file that the last primary may have archived must not block all later ones, although many
# commands refuse a file that exists. An archive that takes nothing is another matter.
may_set_aside() {
	case $3$2 in
	kept*) false ;;
	*.history) $inherited ;;
	*) $inherited && [ ! -e "pg_wal/archive_status/$timeline.history.ready" ] ;;
	esac
}

deliver() {
	case $2 in *.partial) # the next timeline has the same WAL
		to_own_archive "$1" "$2"
		return 0
		;;
	esac
	said=$(to_repository "$1" 2>&1)
	status=$?
	# 45: the repository has other bytes. Two members may differ in the unused part of a segment.
	if [ $status != 0 ] && [ $status$inherited != 45true ]; then
		printf '%s\n' "$said" | head -n 2
		return $status
	fi
	to_own_archive "$1" "$2" && return
	status=$?
	echo "archive_command ended with status $status"
	may_set_aside "$@" || return $status
	cp "$1" "$aside/new" && sync "$aside/new" && mv "$aside/new" "$aside/$2" && sync "$aside"
}

if [ "$3" = kept ]; then
	deliver "$@" >"$work/kept" 2>&1 # it is repeated too often for the log
	exit
fi
echo $PPID >"$work/archiver"
deliver "$@" >"$work/output" 2>&1
status=$?
cat "$work/output" >&2
if [ $status != 0 ]; then
	mv "$work/output" "$work/failure"
	exit $status
fi
rm -f "$work/failure"
case $2 in *.*) ;; *) echo "$receipt_prefix$2" >"$receipt" ;; esac
exit 0
