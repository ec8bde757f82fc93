package httpapi

import (
	"net/http"

	"clusd/internal/api/health"
	"clusd/internal/cluster/accounts"
	"clusd/opnums/admin"
)

// nameLostQuorum rewrites the answer 503 of a node without quorum, so that it names the cause and
// what to do. Only a client that may read the cluster learns that. Its session and access are checked
// against this node's replica, which lacks the changes since quorum was lost.
func (c *call) nameLostQuorum(e *apiError) *apiError {
	if e == nil || e.status != http.StatusServiceUnavailable || c.s.cfg.DB.HasLeader() {
		return e
	}
	id := c.logon.identity
	if sent, err := c.r.Cookie(cookieName); err == nil && id == nil {
		id = c.s.sessions.LastKnown(sent.Value)
	}
	if id == nil || id.Anonymous {
		return e
	}
	token, err := accounts.AccessToken(id)
	if err != nil {
		return e
	}
	now, err := c.s.cfg.Cluster.Session(c.ctx, admin.Caller{Token: token}).Health()
	if err != nil || !now.NoQuorum {
		return e
	}
	for _, p := range health.Assess(now).Problems {
		if p.Kind == health.NoQuorum {
			e.Message, e.Explanation, e.NoQuorum = p.Finding(), p.Advice.String(), true
		}
	}
	for i := range now.Nodes {
		if now.Nodes[i].Unreachable {
			e.Unreachable = append(e.Unreachable, now.Nodes[i].Name)
		}
	}
	return e
}
