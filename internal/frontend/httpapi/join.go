package httpapi

import (
	"net/netip"
	"time"

	"clusd/internal/api/names"
	"clusd/internal/api/reason"
)

func joinRoutes() []route {
	return []route{
		creates("POST /join-tokens", "createJoinToken", createJoinToken),
		changes("DELETE /join-tokens", "revokeJoinTokens", func(c *call) (any, error) { return nil, c.RevokeJoinTokens() }),
	}
}

// newJoinToken is the schema NewJoinToken.
type newJoinToken struct {
	LifeSeconds   int32
	Node, Address string
}

// joinToken is the schema JoinToken.
type joinToken struct {
	Token          string    `json:"token"`
	Expires        time.Time `json:"expires"`
	Host           string    `json:"host"`
	Command        string    `json:"command"`
	WitnessCommand string    `json:"witnessCommand"`
}

// flags returns the flags with which clusd writes the configuration of the new machine, if any.
func (in *newJoinToken) flags() (string, error) {
	if (in.Node == "") != (in.Address == "") {
		return "", invalid("give both node and address, or neither if the machine has a configuration file")
	}
	if in.Node == "" {
		return "", nil
	}
	if err := names.CheckHost(in.Node, names.MaxNetBIOS); err != nil {
		return "", invalid("node: %.300s", err.Error())
	}
	address, err := netip.ParseAddr(in.Address)
	if err != nil || !address.Is4() {
		return "", invalid("address takes an IPv4 address, not %.60q", in.Address)
	}
	return " --node " + reason.ShellQuote(in.Node) + " --addr " + address.String(), nil
}

func createJoinToken(c *call) (any, error) {
	in := newJoinToken{LifeSeconds: 3600}
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	flags, err := in.flags()
	if err != nil {
		return nil, err
	}
	t, err := c.CreateJoinToken(time.Duration(in.LifeSeconds) * time.Second)
	if err != nil {
		return nil, err
	}
	arguments := t.Host.String() + flags + " --token " + reason.ShellQuote(t.Secret)
	return joinToken{t.Secret, t.Expires.UTC(), t.Host.String(), "clusd join " + arguments, "clusd witness " + arguments}, nil
}
