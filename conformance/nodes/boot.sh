# Builds the file systems of a test machine, and becomes its systemd. It runs as the first process
# of new PID, mount, UTS, IPC and cgroup namespaces. It gets these variables:
#
#   NAME: the host name
#   DISK: a tmpfs that keeps what the machine writes, from one boot to the next
#   SHARED: a directory that the test and all its machines see at the same path
#   SOURCE: the repository, which the machine can read
#   CLUSD, CLUSCTL: the programs to install
#   INSTALL: the script that sets up a new machine
#   FORBIDDEN: the capabilities that the machine does not get
set -eu
root=$DISK/root

mkdir -p "$root" "$DISK/changes" "$DISK/work"
mount -t overlay -o "lowerdir=/,upperdir=$DISK/changes,workdir=$DISK/work" root "$root"
# These directories start empty. podman and Docker also need theirs to be no overlay.
for dir in /root /tmp /usr/local/bin /var/lib/containers /var/lib/docker /var/log/journal; do
	mkdir -p "$DISK/own$dir" "$root$dir"
	mount --bind "$DISK/own$dir" "$root$dir"
done
mkdir -p "$root$SOURCE" "$root$SHARED"
mount --bind -o ro "$SOURCE" "$root$SOURCE"
mount --bind "$SHARED" "$root$SHARED"
# Without this cache each machine would ask some hundred OCF agents to describe themselves.
mkdir -p /var/cache/clusd "$root/var/cache/clusd"
mount --bind /var/cache/clusd "$root/var/cache/clusd"
cd "$root"
mount -t tmpfs -o mode=755 run run

# The host's disks and watchdog are left out. No udev creates the nodes of new loop devices.
mount -t tmpfs -o mode=755 dev dev
for device in null zero full random urandom tty fd stdin stdout stderr fuse btrfs-control loop-control net/tun mapper/control; do
	if [ -e /dev/$device ]; then cp -a --parents /dev/$device .; fi
done
for minor in $(seq 0 31); do mknod "dev/loop$minor" b 7 "$minor"; done
mkdir dev/pts
mount -t devpts -o newinstance,ptmxmode=666,gid=5,mode=620 pts dev/pts
ln -s pts/ptmx dev/ptmx

# The kernel is the host's, so the machine may change only its own network and control groups.
mount -t sysfs -o ro sys sys
mount -t cgroup2 -o "$(findmnt -fn -t cgroup2 -o FS-OPTIONS)" cgroup sys/fs/cgroup
mount -t proc proc proc
mount --bind -o ro proc/sys proc/sys
mount --bind proc/sys/net proc/sys/net
mount -o remount,bind,rw proc/sys/net
if [ -e proc/sysrq-trigger ]; then mount --bind -o ro proc/sysrq-trigger proc/sysrq-trigger; fi
cat proc/sys/kernel/random/uuid >run/boot_id
mount --bind run/boot_id proc/sys/kernel/random/boot_id

fresh=false
if mkdir "$DISK/installed" 2>/dev/null; then
	fresh=true
	cp "$CLUSD" usr/local/bin/clusd
	cp "$CLUSCTL" usr/local/bin/clusctl
fi
mkdir run/old
pivot_root . run/old
cd /
umount --lazy /run/old
mount --make-rshared / # as on a real machine; nothing reaches the host

# The network namespace outlives a boot. The bridges and the iptables rules of containers must not.
for bridge in $(ip -brief link show type bridge | cut -d' ' -f1); do ip link delete "$bridge"; done
nft 'add table ip nat; delete table ip nat; add table ip filter; delete table ip filter'

hostname "$NAME"
if $fresh; then sh -euc "$INSTALL"; fi
exec env -i container=other /usr/bin/setpriv --bounding-set "$FORBIDDEN" /lib/systemd/systemd --unit=multi-user.target
