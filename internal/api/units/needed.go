package units

import (
	"path"
	"slices"
	"strings"
)

// This file judges a unit by its name alone. The program says nothing: an administrator's own unit
// may run sshd or systemd-socket-proxyd.

// unitClass is a set of units that share a reason.
type unitClass struct {
	why string
	// services holds patterns for path.Match, separated by spaces. They have no suffix, and match a
	// service and the socket, timer or path of the same name.
	services string
	targets  string
}

const onEveryNode = "run it on every node"

func engine(resourceType string) string {
	return "its workloads survive when it is killed, and could run on two nodes: " +
		onEveryNode + ", and use resources of type " + resourceType
}

var neededUnits = []unitClass{
	{
		why: "without it, nobody can log in to a standby: for SFTP or Git, cluster a second sshd " +
			"that has its own unit, configuration and address",
		services: "ssh sshd openssh dropbear sshd-keygen sshd-keygen@* sshd-unix-local sshd-vsock",
		targets:  "sshd-keygen ssh-access rescue-ssh",
	},
	{
		why:      "it is part of clusd: if the unit is your own, give it another name",
		services: "clusd clusd-* clusd@*",
	},
	{
		why: "each node needs its own network: " + onEveryNode + ", and use resources of type IP Address",
		services: "networking network NetworkManager NetworkManager-* network-manager ifup@* ifupdown-* " +
			"netplan-* wicked wickedd wickedd-* connman dhcpcd dhcpcd@* wpa_supplicant wpa_supplicant@* iwd " +
			"openvswitch openvswitch-switch ovs-vswitchd ovsdb-server resolvconf " +
			"systemd-networkd systemd-networkd-* dbus-org.freedesktop.network1",
		targets: "network network-online network-pre",
	},
	{
		why: "a standby would have no firewall: " + onEveryNode,
		services: "nftables firewalld ufw iptables ip6tables ebtables netfilter-persistent ferm " +
			"shorewall shorewall6 dbus-org.fedoraproject.FirewallD1",
	},
	{
		why:      "each node must keep its own clock right: " + onEveryNode + ", also if it serves time to others",
		services: "chrony chronyd chrony-wait ntp ntpd ntpsec openntpd systemd-timesyncd hwclock hwclock.sh",
		targets:  "time-set time-sync",
	},
	{
		why: "a standby needs it to reach its disks: " + onEveryNode + ", and use resources for the disks",
		services: "iscsid iscsi iscsiuio open-iscsi multipathd multipath-tools nvmf-autoconnect " +
			"lvm2 lvm2-* lvmlockd dm-event blk-availability mdmonitor mdmon@* drbd " +
			"zfs-mount zfs-import-cache zfs-import-scan zfs-zed",
		targets: "zfs zfs-import zfs-volumes nfs-client rpc_pipefs",
	},
	{
		why: engine("Container"),
		services: "docker containerd podman podman-restart crio cri-docker " +
			"snap.docker.dockerd snap.docker.nvidia-container-toolkit",
	},
	{
		why: engine("Virtual Machine"),
		services: "libvirtd libvirtd-* libvirt-guests virtqemud virtqemud-* virtlxcd virtlxcd-* " +
			"virtxend virtxend-* virtlogd virtlogd-* virtlockd virtlockd-* virtproxyd virtproxyd-* " +
			"virtnetworkd virtnetworkd-* virtstoraged virtstoraged-* virtnodedevd virtnodedevd-* " +
			"virtsecretd virtsecretd-* virtnwfilterd virtnwfilterd-* virtinterfaced virtinterfaced-*",
		targets: "virt-guest-shutdown",
	},
	{
		why:      "its containers survive when it is killed, and could run on two nodes: " + onEveryNode,
		services: "lxc lxc-net lxcfs lxd incus snap.lxd.daemon snap.lxd.daemon.unix kubelet k3s k3s-agent",
	},
	{
		why: "it is part of the operating system, which each node needs: name the unit of your application",
		services: "systemd-* dbus dbus-broker dbus-daemon messagebus dbus-org.freedesktop.* polkit udev eudev " +
			"getty@* getty-static autovt@* serial-getty@* console-getty container-getty@* " +
			"emergency rescue debug-shell initrd-* user@0 user-runtime-dir@0 " +
			"kmod kmod-static-nodes modprobe@* procps apparmor",
		targets: "default multi-user graphical basic sysinit runlevel? rescue emergency " +
			"sockets timers paths slices swap machines getty getty-pre rpcbind nss-lookup nss-user-lookup " +
			"local-fs local-fs-pre remote-fs remote-fs-pre blockdev@* umount " +
			"cryptsetup cryptsetup-pre remote-cryptsetup veritysetup veritysetup-pre remote-veritysetup " +
			"integritysetup integritysetup-pre initrd initrd-* boot-complete first-boot-complete " +
			"shutdown final halt poweroff reboot soft-reboot kexec exit ctrl-alt-del sigpwr factory-reset " +
			"sleep suspend hibernate hybrid-sleep suspend-then-hibernate system-update system-update-pre " +
			"cloud-init cloud-config systemd-*",
	},
}

// applications are named like systemd's own units, but no machine needs them.
var applications = unitClass{
	services: "systemd-nspawn@* systemd-vmspawn@* systemd-socket-proxyd* " +
		"systemd-journal-remote systemd-journal-gatewayd",
}

var localUnits = []unitClass{
	{why: "their system logs", services: "rsyslog syslog syslog-ng syslog-ng@default auditd"},
	{why: "their scheduled jobs", services: "cron crond cronie anacron atd"},
	{
		why:      "their local mail",
		services: "postfix postfix@- exim exim4 sendmail opensmtpd nullmailer",
	},
	{
		why:      "their routine maintenance",
		services: "logrotate fstrim apt-daily apt-daily-upgrade unattended-upgrades dnf-automatic snapd",
	},
	{why: "the accounts of their directory", services: "sssd nslcd nscd winbind"},
	{why: "their NFS mounts", services: "rpcbind portmap rpc-statd rpc-gssd nfs-common autofs"},
	{why: "their protection against guessed passwords", services: "fail2ban sshguard"},
	{
		why: "their monitoring",
		services: "prometheus-node-exporter node_exporter zabbix-agent zabbix-agent2 nagios-nrpe-server " +
			"snmpd smartd smartmontools",
	},
	{
		why:      "their link to the hypervisor",
		services: "qemu-guest-agent open-vm-tools vmtoolsd walinuxagent waagent google-guest-agent amazon-ssm-agent",
	},
}

// Needed returns why the machine or clusd needs a unit on every node, followed by advice, or "".
// The name has its suffix. No resource may be given such a unit, and it is no part of a service.
func Needed(unit string) (why string) {
	if applications.has(unit) {
		return ""
	}
	return reasonFor(unit, neededUnits)
}

// Local returns what the standbys lose if a unit is clustered, such as "their system logs", or "".
// Every node normally runs such a unit for itself, but it can also be a cluster's application.
func Local(unit string) (loss string) { return reasonFor(unit, localUnits) }

func reasonFor(unit string, classes []unitClass) string {
	for _, c := range classes {
		if c.has(unit) {
			return c.why
		}
	}
	return ""
}

func (c unitClass) has(unit string) bool {
	suffix := path.Ext(unit)
	var patterns string
	switch suffix {
	case ".service", ".socket", ".timer", ".path":
		patterns = c.services
	case ".target":
		patterns = c.targets
	}
	return slices.ContainsFunc(strings.Fields(patterns), func(pattern string) bool {
		matches, _ := path.Match(pattern, strings.TrimSuffix(unit, suffix)) // the patterns are valid
		return matches
	})
}
