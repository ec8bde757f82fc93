package registry

import "strings"

// actionSeparator separates the method and the action in Who.Call. They share that field because
// nodes of every release must store the same history record for a command.
const actionSeparator = ": "

// WithAction returns w with a description of the request, such as "group Web offline", after the
// name of the method. If the history cannot hold all of it, the description ends with "...".
func (w Who) WithAction(action string) Who {
	if action == "" {
		return w
	}
	w.Call = strings.ToValidUTF8(w.Call+actionSeparator+action, "\uFFFD")
	if len(w.Call) > HistoryText { // the history would keep only the end
		w.Call = strings.ToValidUTF8(w.Call[:HistoryText-len("...")], "") + "..."
	}
	return w
}

// CutAction undoes WithAction. The action is empty if w has none.
func (w Who) CutAction() (_ Who, action string) {
	w.Call, action, _ = strings.Cut(w.Call, actionSeparator)
	return w, action
}

// Describe sets the action that the history records with the caller of an update; see
// Who.WithAction.
func (tx *Tx) Describe(action string) { tx.action = action }
