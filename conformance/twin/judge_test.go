package twin

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	// maxLag is how long the twin may answer while the cluster's service does not.
	maxLag = 60 * time.Second
	// maxSecondCopy is how long a copy may run that the cluster cannot prevent.
	maxSecondCopy = 80 * time.Second
	// maxEpisode bounds the time after a chore, including all waits that protect data.
	maxEpisode = 5 * time.Minute
	// calmTime is how long nothing must change before the next chore. It exceeds the interval of
	// the cluster's quick checks.
	calmTime = 7 * time.Second
)

// The parts of a workload.
const (
	serverPart = "server"
	workerPart = "worker"
	mountPart  = "mount"
)

// sample is the state of a workload and its twin at one moment. A copy is identified by the ID of
// its oldest process, or of the socket that starts it.
type sample struct {
	at          time.Duration // since the chore began
	answers     bool
	copies      map[string]int // by node
	twinAnswers bool
	twinCopy    int // 0 if there is none

	// working has the IDs of the parts that exist and are not frozen, by part and node.
	working map[string]map[string]int
	// unpacking means that dpkg on a node has not yet begun to configure its packages.
	unpacking bool
}

// episode is what happened to one workload since a chore began. The first sample precedes the chore.
type episode struct {
	samples []sample
	done    time.Duration   // when the chore ended
	waits   []time.Duration // when status named a wait that protects the workload's data
	hit     []string        // the nodes that the chore has switched off
	cutOff  string          // the node that the chore has cut off
	parts   []string        // what must be on the node of the copy, besides its server

	// upgraded means that the chore runs the scripts of the workload's package.
	upgraded bool
	// selfStarting means that Docker starts the workload at boot, before clusd can act.
	selfStarting bool
	// restartAsked means that the chore gives cause for a restart that the twin does not show. If a
	// stop command fails, systemd skips that stop. The cluster completes it, as it must for outside
	// work.
	restartAsked bool
}

// judge returns the rules that the episode breaks.
func (e *episode) judge() error {
	return errors.Join(e.ranTwice(), e.startedEarly(), e.failedOver(), e.lagged(), e.restarted(), e.lasted())
}

// ranTwice reports a part that is at work on two nodes.
func (e *episode) ranTwice() error {
	return errors.Join(e.partRanTwice(serverPart), e.partRanTwice(workerPart), e.partRanTwice(mountPart))
}

// partRanTwice is ranTwice for one part. The nodes are not read at the same instant, so only copies
// that two successive samples share are proved to overlap.
func (e *episode) partRanTwice(part string) error {
	var since time.Duration
	for i := 1; i < len(e.samples); i++ {
		now := e.samples[i]
		both := maps.Clone(now.working[part])
		maps.DeleteFunc(both, func(node string, id int) bool { return e.samples[i-1].working[part][node] != id })
		names := slices.Sorted(maps.Keys(both))
		booted := slices.ContainsFunc(names, func(node string) bool { return slices.Contains(e.hit, node) })
		switch {
		case len(now.working[part]) < 2:
			since = now.at
		case len(both) < 2:
		case !e.selfStarting || !booted:
			return fmt.Errorf("runs twice: its %s is on %v at %v", part, names, now.at)
		case now.at-since > maxSecondCopy:
			return fmt.Errorf("lasting second copy: on %v from %v to %v", names, since, now.at)
		}
	}
	return nil
}

// startedEarly reports a new copy while dpkg unpacks. No package starts its service before it is
// configured. As in partRanTwice, it takes two samples to prove that.
func (e *episode) startedEarly() error {
	for i := 1; i < len(e.samples); i++ {
		before, now := e.samples[i-1], e.samples[i]
		if !e.upgraded || !before.unpacking || !now.unpacking {
			continue
		}
		for node, id := range before.copies {
			if id != e.samples[0].copies[node] {
				return fmt.Errorf("start during an upgrade: on %s at %v", node, before.at)
			}
		}
	}
	return nil
}

// failedOver reports that the scripts of its package have driven a workload to another node.
func (e *episode) failedOver() error {
	if !e.upgraded {
		return nil
	}
	for _, s := range e.samples {
		for node := range s.copies {
			if e.samples[0].copies[node] == 0 {
				return fmt.Errorf("needless failover: to %s at %v", node, s.at)
			}
		}
	}
	return nil
}

// lagged reports that only the twin has answered for maxLag. A named wait restarts that time.
func (e *episode) lagged() error {
	var since time.Duration
	for _, s := range e.samples {
		if s.answers || !s.twinAnswers {
			since = s.at
		}
		for _, wait := range e.waits {
			if wait <= s.at {
				since = max(since, wait)
			}
		}
		if s.at-since > maxLag {
			return fmt.Errorf("outage: only the twin answered from %v to %v", since, s.at)
		}
	}
	return nil
}

// restarted reports that the cluster's copy has ended without need. The need is shown by a twin that
// the same chore has interrupted. If the chore has hit nodes, only their copies need to end.
func (e *episode) restarted() error {
	first := e.samples[0]
	interrupted := e.restartAsked ||
		slices.ContainsFunc(e.samples, func(s sample) bool { return !s.twinAnswers || s.twinCopy != first.twinCopy })
	for node, id := range first.copies {
		lost := slices.Contains(e.hit, node) || node == e.cutOff
		if lost || e.hit == nil && interrupted {
			continue
		}
		if i := slices.IndexFunc(e.samples, func(s sample) bool { return s.copies[node] != id }); i >= 0 {
			return fmt.Errorf("needless restart: the copy on %s ended at %v", node, e.samples[i].at)
		}
	}
	return nil
}

// lasted reports an episode that does not end, such as an endless wait or a service that flaps.
func (e *episode) lasted() error {
	if last := e.last(); last.at-e.done > maxEpisode {
		return fmt.Errorf("no calm %v after the chore: %+v", maxEpisode, last)
	}
	return nil
}

func (e *episode) last() sample { return e.samples[len(e.samples)-1] }

// served reports whether both services answer, each from one copy.
func (s sample) served() bool {
	return s.answers && s.twinAnswers && len(s.copies) == 1 && s.twinCopy != 0
}

// whole reports whether the given parts are on the nodes of the copies, and on no other.
func (s sample) whole(parts []string) bool {
	sameNodes := func(int, int) bool { return true }
	return !slices.ContainsFunc(parts, func(part string) bool { return !maps.EqualFunc(s.working[part], s.copies, sameNodes) })
}

// calm reports whether the same two copies have answered for calmTime since the end of the chore.
func (e *episode) calm() bool {
	last := e.last()
	for _, s := range slices.Backward(e.samples) {
		healthy := s.served() && s.whole(e.parts)
		same := s.twinCopy == last.twinCopy && maps.Equal(s.copies, last.copies)
		if s.at < e.done || !healthy || !same {
			return false
		}
		if last.at-s.at >= calmTime {
			return true
		}
	}
	return false
}

// span is a state that lasts some seconds.
type span struct {
	seconds int
	sample
}

// with returns the sample with a part at work on the given nodes.
func (s sample) with(part string, nodes ...string) sample {
	s.working = map[string]map[string]int{serverPart: s.copies}
	s.working[part] = map[string]int{}
	for _, node := range nodes {
		s.working[part][node] = 9
	}
	return s
}

func (s sample) whileUnpacking() sample {
	s.unpacking = true
	return s
}

// play adds spans to an episode. Unless a span says otherwise, the servers of its copies are at
// work.
func play(e episode, spans ...span) *episode {
	for _, s := range spans {
		if s.working == nil {
			s.working = map[string]map[string]int{serverPart: s.copies}
		}
		for range s.seconds {
			s.at = time.Duration(len(e.samples)) * time.Second
			e.samples = append(e.samples, s.sample)
		}
	}
	return &e
}

// The judge reports each broken rule, and accepts the nearest case that breaks none.
func TestJudge(t *testing.T) {
	var (
		before   = span{1, sample{answers: true, copies: map[string]int{"a": 1}, twinAnswers: true, twinCopy: 7}}
		moved    = sample{answers: true, copies: map[string]int{"b": 2}, twinAnswers: true, twinCopy: 8}
		twice    = sample{answers: true, copies: map[string]int{"a": 3, "b": 2}, twinAnswers: true, twinCopy: 8}
		onlyTwin = sample{twinAnswers: true, twinCopy: 8}
		sameTwin = sample{answers: true, copies: map[string]int{"a": 4}, twinAnswers: true, twinCopy: 7}
		a, c     = []string{"a"}, []string{"c"}
		renewed  = sample{answers: true, copies: map[string]int{"a": 4}, twinAnswers: true, twinCopy: 8}
		upgrade  = episode{upgraded: true}
		withPart = episode{parts: []string{workerPart}}
		always   []time.Duration
	)
	for at := time.Duration(0); at < time.Hour; at += 5 * time.Second {
		always = append(always, at)
	}
	for name, test := range map[string]struct {
		*episode
		want string
	}{
		"nothing happens":          {play(episode{}, before, span{20, before.sample}), ""},
		"two copies":               {play(episode{}, before, span{2, twice}), "runs twice"},
		"a move within one sample": {play(episode{}, before, span{1, twice}, span{5, moved}), ""},
		"a unit starts at boot":    {play(episode{hit: a}, before, span{2, twice}), "runs twice"},
		"Docker starts at boot":    {play(episode{hit: a, selfStarting: true}, before, span{80, twice}, span{5, moved}), ""},
		"its copy stays":           {play(episode{hit: a, selfStarting: true}, before, span{81, twice}), "lasting second copy"},
		"Docker without a boot":    {play(episode{selfStarting: true}, before, span{2, twice}), "runs twice"},
		"a restart that was asked": {play(episode{restartAsked: true}, before, span{5, sameTwin}), ""},
		"a minute behind":          {play(episode{}, before, span{60, onlyTwin}, span{5, moved}), ""},
		"more than a minute":       {play(episode{}, before, span{61, onlyTwin}, span{5, moved}), "outage"},
		"both are down":            {play(episode{}, before, span{200, sample{}}, span{5, moved}), ""},
		"a named wait":             {play(episode{waits: always[:20]}, before, span{150, onlyTwin}), ""},
		"a wait that has ended":    {play(episode{waits: always[:2]}, before, span{150, onlyTwin}), "outage"},
		"an endless wait":          {play(episode{waits: always}, before, span{301, onlyTwin}), "no calm"},
		"only the cluster's ends":  {play(episode{}, before, span{5, sameTwin}), "needless restart"},
		"its node is switched off": {play(episode{hit: a}, before, span{5, moved}), ""},
		"another node is":          {play(episode{hit: c}, before, span{5, moved}), "needless restart"},
		"its node is cut off":      {play(episode{cutOff: "a"}, before, span{5, sameTwin}), ""},
		"another is cut off":       {play(episode{cutOff: "c"}, before, span{5, sameTwin}), "needless restart"},
		"a frozen copy":            {play(episode{}, before, span{20, twice.with(serverPart, "b")}), ""},
		"a worker stays behind":    {play(episode{}, before, span{2, moved.with(workerPart, "a", "b")}), "runs twice: its worker"},
		"a mount stays behind":     {play(episode{}, before, span{2, moved.with(mountPart, "a", "b")}), "runs twice: its mount"},
		"the mount moves too":      {play(episode{}, before, span{2, moved.with(mountPart, "b")}), ""},
		"a start in an upgrade":    {play(upgrade, before, span{2, renewed.whileUnpacking()}), "start during an upgrade"},
		"a start after it":         {play(upgrade, before, span{5, sample{}.whileUnpacking()}, span{5, renewed}), ""},
		"it runs on meanwhile":     {play(upgrade, before, span{5, before.whileUnpacking()}, span{5, renewed}), ""},
		"an upgrade moves it":      {play(upgrade, before, span{5, moved}), "needless failover"},
	} {
		err := test.judge()
		if (err == nil) != (test.want == "") || err != nil && !strings.HasPrefix(err.Error(), test.want) {
			t.Errorf("%s: the verdict is %v, want %q", name, err, test.want)
		}
	}
	for name, test := range map[string]struct {
		*episode
		want bool
	}{
		"served for 7 s":       {play(episode{}, before, span{8, moved}), true},
		"served for 6 s":       {play(episode{}, before, span{7, moved}), false},
		"just after the chore": {play(episode{done: 5 * time.Second}, before, span{8, moved}), false},
		"two copies":           {play(episode{}, before, span{20, twice}), false},
		"no answer":            {play(episode{}, before, span{20, onlyTwin}), false},
		"with its worker":      {play(withPart, before, span{8, moved.with(workerPart, "b")}), true},
		"without its worker":   {play(withPart, before, span{8, moved}), false},
		"its worker elsewhere": {play(withPart, before, span{8, moved.with(workerPart, "a")}), false},
	} {
		if got := test.calm(); got != test.want {
			t.Errorf("%s: calm is %t", name, got)
		}
	}
}
