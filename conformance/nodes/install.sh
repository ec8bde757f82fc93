# Turns the overlay of the host's root into a fresh server with clusd. boot.sh runs it inside the
# machine, before the first boot.
test "$(findmnt -n -o SOURCE,FSTYPE / | xargs)" = "root overlay" # never on the host itself

# Start nothing that the host's packages have enabled.
units=/lib/systemd/system
rm -rf /etc/systemd/system/* $units/*.target.wants /etc/rc?.d/* /etc/clusd /var/lib/clusd /var/lib/clusd-work /.dockerenv
rm -f /usr/sbin/policy-rc.d # it would keep the scripts of packages from starting and stopping units
find $units-generators ! -type d ! -name systemd-sysv-generator ! -name postgresql-generator -delete
mkdir $units/sysinit.target.wants $units/sockets.target.wants $units/multi-user.target.wants
ln -st $units/sysinit.target.wants ../systemd-journald.service ../systemd-journal-flush.service
ln -st $units/sockets.target.wants ../dbus.socket ../systemd-journald.socket ../systemd-journald-dev-log.socket
ln -st $units/multi-user.target.wants ../dbus.service ../ssh.service
for unit in systemd-logind systemd-remount-fs; do ln -s /dev/null /etc/systemd/system/$unit.service; done
# The other rules of tmpfiles would copy much of /var into the overlay.
cat >/etc/systemd/system/systemd-tmpfiles-setup.service <<END
[Unit]
DefaultDependencies=no
Before=sysinit.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=-systemd-tmpfiles --create --prefix=/run
END
ln -st $units/sysinit.target.wants ../systemd-tmpfiles-setup.service

rm -f /etc/machine-id /var/lib/dbus/machine-id /etc/hosts /etc/hostname /etc/resolv.conf /etc/fstab
tr -d - </proc/sys/kernel/random/uuid >/etc/machine-id
echo "$NAME" >/etc/hostname
touch /etc/resolv.conf /etc/fstab
cp "$SHARED/hosts" /etc/hosts
chmod 1777 /tmp
rm -f /var/lib/man-db/auto-update # each run of dpkg would index the manual pages

printf '%s\n' "$OPERATOR:x:64001:65534::/:/bin/sh" "$GUEST:x:64002:65534::/:/bin/sh" >>/etc/passwd
cut -d: -f1 /etc/passwd | sed 's/$/:*:::::::/' >/etc/shadow
printf '%s\n' 'Defaults !use_pty, !pam_session' 'root ALL=(ALL:ALL) ALL' "$OPERATOR ALL=(root) NOPASSWD: ALL" >/etc/sudoers
install -m 644 -t /etc/ssh "$SHARED/ssh_config" "$SHARED/sshd_config" "$SHARED/key.pub"

# The host may lack cgroup controllers, and the right to raise limits.
mkdir -p /etc/containers
cat >/etc/containers/containers.conf <<END
[containers]
pids_limit = 0
default_ulimits = ["nofile=1024:1024", "nproc=4096:4096"]
[engine]
runtime = "runc"
END

ln -s clusctl /usr/local/bin/cluster.exe
install -D -m 644 -t /usr/local/lib/systemd/system "$SOURCE/cmd/clusd/clusd.service"
