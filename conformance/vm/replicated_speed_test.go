//go:build long

package vm

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

var turnsFlag = flag.Int("turns", 30, "number of turns of each kind in the case Speed; at least 8")

const (
	plainFile = "/srv/plain/file"
	timedFile = "/srv/timed/file"
)

// series is one way of writing, with the mean time of a write in each of its turns.
type series struct {
	arguments string // of the agent
	seconds   []float64
}

// Measures synced writes to a replicated disk and to plain DRBD. It asserts nothing. Each set of turns
// has a random order, and only turns of one set are compared, so a drift of the host favours no disk.
func testSpeed(t *testing.T, s *site) {
	t.Helper()
	const minor = 11
	s.makeByHand(t, plainDisk, minor)
	s.node1.run(t, "clusctl disk replicate timed %s --mount /srv/timed", s.placements(timedDisk))
	s.heal(t)
	s.node1.run(t, "clusctl group move timed-primary node1 --yes --wait")
	s.node1.run(t, `mkfs.ext4 -q -E nodiscard /dev/drbd%d; mount --mkdir /dev/drbd%[1]d /srv/plain
		head -c 1M /dev/zero | tee %s >%s; sync`, minor, plainFile, timedFile)
	// The clients and the health checks of Samba would add noise.
	s.store.run(t, "systemctl kill --signal=STOP clients.slice")
	defer s.store.run(t, "systemctl kill --signal=CONT clients.slice")
	s.node1.run(t, "clusctl group offline Files --yes --wait")
	defer s.node1.run(t, "clusctl group online Files --wait")

	plain := &series{arguments: "time " + plainFile + " " + plainFile}
	control := &series{arguments: plain.arguments}
	replicated := &series{arguments: "time " + timedFile + " " + timedFile}
	stamped := &series{arguments: "time " + plainFile + " " + timedFile}
	all := []*series{plain, control, replicated, stamped}
	random := rand.New(rand.NewPCG(*seedFlag, 0))
	var pairedPlain, pairedReplicated []float64
	for range *turnsFlag {
		for _, i := range random.Perm(len(all)) {
			all[i].seconds = append(all[i].seconds, s.timeWrites(t, all[i].arguments)...)
		}
		pair := s.timeWrites(t, "pair "+plainFile+" "+timedFile)
		pairedPlain = append(pairedPlain, pair[0])
		pairedReplicated = append(pairedReplicated, pair[1])
		last := len(plain.seconds) - 1
		t.Logf("seconds: plain %.4f, again %.4f, replicated %.4f, plain beside stamps %.4f, pairs %.4f",
			plain.seconds[last], control.seconds[last], replicated.seconds[last], stamped.seconds[last], pair)
	}
	t.Logf("a synced write takes %.1f ms on plain DRBD", 1000*mean(plain.seconds))
	t.Log("plain DRBD to itself:", speedRatio(control.seconds, plain.seconds))
	t.Log("the replicated disk to plain DRBD:", speedRatio(replicated.seconds, plain.seconds))
	t.Log("plain DRBD beside the stamps to plain DRBD:", speedRatio(stamped.seconds, plain.seconds))
	t.Log("the replicated disk to plain DRBD, write by write:", speedRatio(pairedReplicated, pairedPlain))

	s.node1.run(t, "umount /srv/plain; clusctl group rm timed-primary --resources --yes; clusctl clone rm timed --yes")
	s.onBoth(t, "drbdadm down "+plainDisk)
}

// timeWrites runs the agent on node1, and returns the times that it prints, in seconds.
func (s *site) timeWrites(t *testing.T, arguments string) []float64 {
	t.Helper()
	var seconds []float64
	for field := range strings.FieldsSeq(s.node1.run(t, "/opt/test/agent %s", arguments)) {
		d, err := time.ParseDuration(field)
		if err != nil {
			t.Fatal(err)
		}
		seconds = append(seconds, d.Seconds())
	}
	return seconds
}

// speedRatio returns the geometric mean of the speed of turns relative to their partners, with its
// 95% confidence interval.
func speedRatio(seconds, partners []float64) string {
	logs := make([]float64, len(seconds))
	for i := range logs {
		logs[i] = math.Log(partners[i] / seconds[i])
	}
	centre := mean(logs)
	var squares float64
	for _, x := range logs {
		squares += (x - centre) * (x - centre)
	}
	n := float64(len(logs))
	studentT := 1.96 + 2.372/(n-1) + 2.823/(n-1)/(n-1) // the first terms of its series
	margin := studentT * math.Sqrt(squares/(n-1)/n)
	return fmt.Sprintf("%.3f (%.3f to %.3f)", math.Exp(centre), math.Exp(centre-margin), math.Exp(centre+margin))
}

func mean(values []float64) float64 {
	var sum float64
	for _, v := range values {
		sum += v
	}
	return sum / float64(len(values))
}
