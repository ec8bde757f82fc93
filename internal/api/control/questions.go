package control

// The kinds of question that Ask takes, as values of query.Question.Kind.
const (
	AskWhy           = "why"           // the decisions about a group
	AskHistory       = "history"       // the latest decisions
	AskWhatIf        = "whatif"        // a forecast
	AskUnsuspendable = "unsuspendable" // the running groups that cannot be suspended
	AskRebalance     = "rebalance"     // the moves that would even out the groups
	AskTrace         = "trace"         // the answering node's trace, for clusd replay
	AskRemarks       = "remarks"       // the answering node's Remarks
	AskLog           = "log"           // the answering node's log; the question is a LogQuestion
)

// LogQuestion asks for the recent log of a node.
type LogQuestion struct {
	Kind    string  `json:"kind"`
	Minutes float64 `json:"minutes"`        // 0 for every line that the node has kept
	Node    string  `json:"node,omitempty"` // another node whose log is wanted; earlier releases ignore it
}
