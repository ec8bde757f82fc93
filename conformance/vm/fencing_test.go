//go:build long

package vm

import (
	"testing"
	"time"
)

// A node whose clusd and guardian hang cannot stop its application. The watchdog resets the node
// before the group starts on the other one.
func testWatchdog(t *testing.T, c *cluster) {
	t.Helper()
	setFence(t, c.node1, withWatchdog)
	l := c.startLedger(t, watchdogDisk, "")
	c.node1.run(t, "%s", signalClusd("STOP"))
	hung := time.Now()
	c.node1.awaitWrite(t, l.file, acknowledged, hung) // only the watchdog can stop the application
	c.node1.await(t, eventWatchdog, hung)
	c.checkResetFirst(t, l, hung)
	c.checkLedger(t, l)
}

// A node loses its network and with it its disk, so its application cannot be killed. The node has
// no watchdog. The guardian resets it before the group starts on the other node, although an
// orderly reboot would wait for the disk.
func testDeadDisk(t *testing.T, c *cluster) {
	t.Helper()
	setFence(t, c.node1, selfFence)
	l := c.startLedger(t, deadDisk, "")
	c.node1.run(t, "grep -x 'write back' /sys/block/$(basename $(realpath %s))/queue/write_cache", l.device)
	cut := time.Now()
	c.node1.cable.unplugged.Store(true)
	c.node1.await(t, eventReset, cut)
	c.node1.cable.unplugged.Store(false)
	if _, fired := c.node1.find(eventWatchdog, cut); fired {
		t.Error("the watchdog reset the node, but it is not configured")
	}
	c.checkResetFirst(t, l, cut)
	c.checkLedger(t, l)
}

// checkResetFirst checks that node1 was reset before node2 mounted the disk.
func (c *cluster) checkResetFirst(t *testing.T, l ledger, fault time.Time) {
	t.Helper()
	reset := c.node1.await(t, eventReset, fault)
	written := c.node2.awaitWrite(t, l.file, acknowledged, fault).at
	mounted := c.node2.await(t, eventMounted+l.point(), fault)
	t.Logf("host time after the fault: node1 reset at %v, disk mounted on node2 at %v, first write at %v",
		reset.Sub(fault).Round(time.Millisecond), mounted.Sub(fault).Round(time.Millisecond), written.Sub(fault).Round(time.Millisecond))
	if !reset.Before(mounted) {
		t.Error("node2 mounted the disk before node1 was reset")
	}
}

// A stall of clusd and the guardian that is short compared with the lease resets nothing and
// restarts nothing.
func testShortStall(t *testing.T, c *cluster) {
	t.Helper()
	setFence(t, c.node1, withWatchdog)
	const file = "/run/test/stall"
	c.createGroup(t, "--type 'Generic Application' CommandLine='/opt/test/agent write "+file+"' CurrentDirectory=/")
	begun := time.Now()
	c.node1.run(t, "clusctl group online Test --wait; grep -x active /sys/class/watchdog/watchdog0/state")
	c.node1.awaitWrite(t, file, acknowledged, begun)
	t.Logf("watchdog timeout: %s s", c.node1.run(t, "cat /sys/class/watchdog/watchdog0/timeout"))
	c.node1.run(t, "%s; sleep 2; %s", signalClusd("STOP"), signalClusd("CONT"))
	c.node1.awaitWrite(t, file, acknowledged, time.Now().Add(slowdown*lease))
	if _, reset := c.node1.find(eventReset, begun); reset {
		t.Error("the node was reset")
	}
	if runs := c.node1.run(t, "cut -d ' ' -f 2 %s | sort -u | wc -l", file); runs != "1" {
		t.Errorf("the application started %s times", runs)
	}
}

// A watchdog with nowayout cannot be switched off. A clean stop of clusd leaves it with a long
// timeout. After the next start it still resets a node that hangs.
func testNowayout(t *testing.T, c *cluster) {
	t.Helper()
	c.node1.run(t, "modprobe softdog nowayout=1; grep -x 1 /sys/class/watchdog/watchdog1/nowayout")
	setFence(t, c.node1, "watchdog: /dev/watchdog1")
	begun := time.Now()
	c.node1.run(t, "grep -x active /sys/class/watchdog/watchdog1/state; systemctl stop clusd")
	t.Logf("watchdog timeout after the stop: %s s", c.node1.run(t, "sleep %d; cat /sys/class/watchdog/watchdog1/timeout", int(lease.Seconds())))
	if _, reset := c.node1.find(eventReset, begun); reset {
		t.Fatal("the node was reset after a clean stop")
	}
	c.node1.run(t, "systemctl start clusd")
	c.awaitNodes(t)
	l := c.startLedger(t, softdogDisk, "")
	// The module is not loaded after the reset.
	c.node1.run(t, "sed -i /^fence:/d /etc/clusd/clusd.yaml; sync; %s", signalClusd("STOP"))
	c.checkResetFirst(t, l, time.Now())
	c.checkLedger(t, l)
}

// A node without a fence hangs while its application writes. The other node takes the reservation,
// and from then on the disk refuses the application's writes.
func testReservation(t *testing.T, c *cluster) {
	t.Helper()
	setFence(t, c.node1, unfenced)
	l := c.startLedger(t, reservedDisk, "PersistentReservations=1")
	first := c.reservation(t, l)
	c.node1.run(t, "dmesg --clear; %s", signalClusd("STOP"))
	hung := time.Now()
	c.node1.awaitWrite(t, l.file, acknowledged, hung)
	taken := c.node2.awaitWrite(t, l.file, acknowledged, hung).at
	c.checkRefused(t, l, taken)
	if late := c.node1.writes(l.file, acknowledged, taken); len(late) > 0 {
		t.Errorf("the disk accepted writes of the old owner: %v", late)
	}
	if out, err := c.node1.try("dd if=/dev/zero of=%s bs=4096 count=1 oflag=direct", l.device); err == nil {
		t.Errorf("the old owner overwrote the superblock: %s", out)
	}
	second := c.reservation(t, l)
	if second == first {
		t.Errorf("the reservation did not change: %s", first)
	}
	c.node1.run(t, "%s", signalClusd("CONT"))
	c.awaitNodes(t)
	if now := c.reservation(t, l); now != second {
		t.Errorf("the old owner's cleanup changed the reservation from %s to %s", second, now)
	}
	c.checkLedger(t, l)
	c.node2.run(t, "sg_persist --in --read-reservation %s | grep 'NO reservation held'", l.device)
}

// The host pauses a guest, whose clock and watchdog stand still. The guest resumes after the other
// node has taken over, hears nothing from the cluster, and believes that its lease is valid.
func testPaused(t *testing.T, c *cluster) {
	t.Helper()
	setFence(t, c.node1, withWatchdog)
	l := c.startLedger(t, pausedDisk, "PersistentReservations=1")
	begun := time.Now()
	c.node1.run(t, `dmesg --clear; nft 'add table ip cut; add chain ip cut in { type filter hook input priority 0; };
		add rule ip cut in tcp sport 3260 accept; add rule ip cut in iif eth0 drop'`)
	c.node1.control(t, "stop")
	c.node1.await(t, eventStop, begun)
	c.node2.awaitWrite(t, l.file, acknowledged, begun)
	resumed := time.Now()
	c.node1.control(t, "cont")
	c.checkRefused(t, l, resumed)
	// The disk may have completed one write just before the pause.
	if late := c.node1.writes(l.file, acknowledged, resumed); len(late) > 1 {
		t.Errorf("the disk accepted writes of the resumed guest: %v", late)
	}
	c.node1.retry(t, "nft flush ruleset")
	c.awaitNodes(t)
	c.node2.awaitWrite(t, l.file, acknowledged, time.Now())
	c.checkLedger(t, l)
}

// checkRefused checks that the application on node1 tried to write after a time, that the
// reservation stopped it, and that no write failed on node2.
func (c *cluster) checkRefused(t *testing.T, l ledger, after time.Time) {
	t.Helper()
	t.Logf("node1: %s", c.node1.awaitWrite(t, l.file, refused, after).Error)
	c.node1.run(t, "dmesg | grep 'reservation conflict'")
	c.node2.awaitWrite(t, l.file, acknowledged, time.Now())
	if failed := c.node2.writes(l.file, refused, time.Time{}); len(failed) > 0 {
		t.Errorf("writes of the new owner failed: %v", failed)
	}
}

// reservation returns the key that holds the reservation of a disk, as sg_persist reads it.
func (c *cluster) reservation(t *testing.T, l ledger) string {
	t.Helper()
	c.node2.retry(t, "sg_turs %s", l.device) // consumes unit attentions
	return c.node2.run(t, "sg_persist --in --read-reservation %s | grep -o 'Key=0x[0-9a-f]*'", l.device)
}
