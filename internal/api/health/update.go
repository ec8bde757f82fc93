package health

import (
	"slices"

	"clusd/internal/api/rollout"
	"clusd/internal/text/printable"
)

// judgeUpdate reports an unfinished cluster update. One that a process owns is only a note, because
// that process waits until the cluster has no problems.
func (a *assessment) judgeUpdate() {
	if a.Update == nil {
		return
	}
	r, err := rollout.Parse(a.Update)
	if err != nil { // a later release may have written it
		a.add(UpdateRunning, a.cluster(), "cluster update is unfinished", "its record is unreadable",
			"use the program that began it, or run clusctl cluster update --abandon --force")
		return
	}
	o := a.cluster()
	if at := slices.IndexFunc(a.Nodes, func(n Node) bool { return len(r.Left) > 0 && n.Name == r.Left[0] }); at >= 0 {
		o = a.Nodes[at].object()
	}
	if r.Token != "" {
		a.update = a.add(UpdateRunning, o, "cluster update is under way", "run by "+printable.String(r.Owner),
			"if that process and its command have ended, repeat it with --force --continue, or run clusctl cluster update --abandon --force")
		return
	}
	a.update = a.add(UpdateStopped, o, "cluster update has stopped", r.String(),
		"repeat it with --continue, or give it up with clusctl cluster update --abandon")
}

// deferRevealed makes the Revealed warnings notes while an update upgrades a release before 0.5.0.
// Any clusctl would otherwise stop half way. A witness on storage has always been reported.
func (a *assessment) deferRevealed() {
	if a.update == nil || !a.Upgrading {
		return
	}
	for _, p := range a.found {
		if p.Severity == Warning && slices.Contains(Revealed, p.Kind) && p != a.witness {
			p.Severity = Note
		}
	}
}

// paused returns the problem of a paused node. It does not advise resuming a node that may be half
// patched.
func (a *assessment) paused(o Object) *Problem {
	switch {
	case a.update == nil || a.update.Object != o:
		p := a.add(NodePaused, o, o.is("Paused"), "", "")
		p.advise(Resume)
		return p
	case a.update.Kind == UpdateRunning:
		return a.add(NodePaused, o, o.is("Paused"), "it is being updated", "")
	}
	a.update.explain(NodePaused, o)
	return a.update
}
