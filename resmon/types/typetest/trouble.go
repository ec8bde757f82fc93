package typetest

import (
	"clusd/resmon"
	"clusd/resmon/types"
)

// nextStatus returns the next change of a status. It drops the earlier ones, so that no later wait
// takes one of them for news.
func (n *Node) nextStatus(what string) resmon.Event {
	n.T.Helper()
	return n.Wait(what, func(e resmon.Event) bool { return e.Kind == resmon.StatusText })
}

// AwaitTrouble waits until a resource has a trouble of the given kind for a subject.
func (n *Node) AwaitTrouble(kind types.TroubleKind, subject string) (resmon.Event, types.Trouble) {
	n.T.Helper()
	for {
		e := n.nextStatus("the trouble of the " + subject)
		if e.Facts != nil && e.Facts.Troubles[subject].Kind == kind {
			return e, e.Facts.Troubles[subject]
		}
	}
}

// AwaitNoTrouble waits for a status without a trouble. Call it after AwaitTrouble.
func (n *Node) AwaitNoTrouble() resmon.Event {
	n.T.Helper()
	for {
		if e := n.nextStatus("the end of the trouble"); e.Facts == nil || len(e.Facts.Troubles) == 0 {
			return e
		}
	}
}
