package logon

import (
	"context"
	"errors"
	"sync"

	"clusd/clusdb"
	"clusd/cmd/clusd/internal/config"
	"clusd/internal/cluster/domainjoin"
	"clusd/internal/host/directory"
	"clusd/msrpc/auth"
	"clusd/msrpc/netlogon"
)

// DomainService returns the service that changes the cluster's membership through this node.
func DomainService(c *config.Config, db *clusdb.DB, member *domainjoin.Member) *domainjoin.Service {
	return domainjoin.New(domainjoin.Config{
		DB: db, Member: member, NameServers: directory.NameServers,
		Controllers: func(ctx context.Context, realm string) ([]string, error) { return controllersOf(ctx, c, realm) },
	})
}

// joinedNTLM makes the NTLM mechanism of a cluster that has joined a domain. A controller verifies
// only responses to a challenge that names the account of the secure channel, and its domain.
type joinedNTLM struct {
	c      *config.Config
	users  auth.Directory
	member *domainjoin.Member

	mu        sync.Mutex // guards what follows
	domain    domainjoin.Domain
	mechanism *auth.NTLM // for domain
}

// current returns the mechanism, or nil outside a domain.
func (j *joinedNTLM) current() *auth.NTLM {
	d, joined := j.member.Domain()
	if !joined {
		return nil
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if d != j.domain {
		j.domain = d
		j.mechanism = newNTLM(j.users, d.Computer, d.NetBIOS)
		j.mechanism.Authority = domainUsers{netlogon.New(netlogon.Config{
			Domain: d.NetBIOS, Computer: d.Computer, Secret: j.secret,
			Controllers: func(ctx context.Context) ([]string, error) { return controllersOf(ctx, j.c, d.DNS) },
		}), j.c.Groups}
	}
	return j.mechanism
}

func (j *joinedNTLM) secret() ([16]byte, error) {
	hash, joined := j.member.NTHash()
	if !joined {
		return hash, errors.New("the cluster has left its domain")
	}
	return hash, nil
}
