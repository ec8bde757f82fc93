package ops

import (
	"clusd/internal/api/control"
	"clusd/opnums/client"
)

// PendingVotes describes the changes of votes that the cluster has yet to make. It returns "" if
// there are none, or if the server does not tell.
func PendingVotes(c *client.Client) (pending string) {
	_ = Call(c, control.ReadPendingVotes, control.None{}, &pending) // the caller's change has succeeded
	return pending
}
