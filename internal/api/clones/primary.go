package clones

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"clusd/internal/api/reason"
	"clusd/internal/api/restypes"
	"clusd/opnums/win32"
)

// SwitchableRole returns the primary role of a clone, or the reason why it cannot move to the
// target. target is "" for any other node.
func (c *Clone) SwitchableRole(target string) (Member, error) {
	at := slices.IndexFunc(c.Roles, func(r Member) bool { return r.State == Online })
	switch {
	case c.PromotedMax != 1:
		return Member{}, reason.Errorf(win32.ErrInvalidParameter, "only a promotable clone with one primary can be switched over")
	case at < 0:
		return Member{}, reason.Errorf(win32.ErrResourceNotOnline, "clone %q has no primary", c.Name)
	case target != "" && c.InstanceOn(target) == nil:
		return Member{}, reason.Errorf(win32.ErrClusterNodeNotFound, "clone %q has no instance on a node %q", c.Name, target)
	}
	var obstacles []string
	for i := range c.Instances {
		instance := &c.Instances[i]
		switch named := target != ""; {
		case named && !strings.EqualFold(instance.Node, target), !named && instance.Promoted:
		case instance.Promoted || promotionObstacle(instance) == "":
			return c.Roles[at], nil
		default:
			obstacles = append(obstacles, instance.Node+": "+promotionObstacle(instance))
		}
	}
	return Member{}, reason.Errorf(win32.ErrHostNodeNotAvailable, "no instance can take over from %s (%s)",
		c.Roles[at].Node, cmp.Or(strings.Join(obstacles, "; "), "there is no other"))
}

func promotionObstacle(i *Instance) string {
	switch {
	case i.State != Online:
		return "it is " + i.State
	case !i.Available:
		return "its node is paused"
	case i.Copy != nil && !i.Copy.Usable():
		return "its copy is " + i.Copy.Summary()
	case i.Score == nil:
		return "it has no promotion score"
	case *i.Score < 0:
		return "its promotion score is negative"
	}
	return ""
}

// PromotionRisk says what the promotion of an instance by hand may lose.
func (c *Clone) PromotionRisk(i *Instance) string {
	if restypes.Find(c.Type).ReplicatesDisk {
		return c.copyRisk(i)
	}
	var doubts []string
	switch {
	case i.Behind && c.LastPrimary != "":
		doubts = append(doubts, fmt.Sprintf("%s is not known to have the data of the last primary, %s.", i.Node, c.LastPrimary))
	case i.Behind:
		doubts = append(doubts, i.Node+" is not known to have the data of the last primary.")
	}
	if i.Score == nil || *i.Score < 0 {
		doubts = append(doubts, "The agent does not consider "+i.Node+" fit to be the primary.")
	}
	return strings.Join(append(doubts, "Every write that "+i.Node+" lacks is lost, even if it was acknowledged."), " ")
}
