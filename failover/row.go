package failover

import "maps"

// Row runs action chains (chain.go) on a node. It holds each action until its predecessors have
// succeeded, and never releases one whose predecessor failed. It is not safe for concurrent use.
type Row struct {
	Ended   map[string]Ended // the last action that ended, by resource
	waiting map[string]Action
}

// Ended records how an action ended.
type Ended struct {
	Number uint64
	Good   bool
}

// NewRow returns an empty Row for a new incarnation.
func NewRow() Row { return Row{map[string]Ended{}, map[string]Action{}} }

// Add queues an action. It cancels the waiting action of the same resource, and those chained to an
// earlier action of that resource.
func (w *Row) Add(a Action) {
	maps.DeleteFunc(w.waiting, func(_ string, b Action) bool { return b.After[a.Resource] != 0 && b.After[a.Resource] < a.Number })
	a.After = maps.Clone(a.After)
	w.waiting[a.Resource] = a
}

// End records how an action ended. Call Next afterwards.
func (w *Row) End(a Action, good bool) {
	if a.Number > w.Ended[a.Resource].Number {
		w.Ended[a.Resource] = Ended{a.Number, good}
	}
}

// Next removes and returns an action that may begin. It skips Online actions for which held returns
// true.
func (w *Row) Next(held func(Action) bool) (Action, bool) {
	for _, r := range sortedKeys(w.waiting) {
		a := w.waiting[r]
		for _, p := range sortedKeys(a.After) {
			switch e := w.Ended[p]; {
			case e == Ended{a.After[p], true}:
				delete(a.After, p)
			case e.Number >= a.After[p]:
				delete(w.waiting, r)
			}
		}
		if len(a.After) == 0 && (a.Kind != ActionOnline || !held(a)) {
			delete(w.waiting, r)
			return a, true
		}
	}
	return Action{}, false
}
