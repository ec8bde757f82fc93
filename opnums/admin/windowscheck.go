package admin

import (
	"context"
	"errors"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/health"
	"clusd/internal/api/report"
	"clusd/internal/cluster/domainjoin"
	"clusd/internal/cluster/validate"
	"clusd/opnums/win32"
)

// windowsChecker is an Engine that can check the set-up for Windows' tools.
type windowsChecker interface {
	CheckWindows(ctx context.Context, now *health.Snapshot, cluster validate.WindowsCluster) (*report.Report, error)
}

// checkWindows reports whether the cluster is ready for Windows' tools. Like Validate, it changes
// nothing and requires LevelAll.
func checkWindows(s *Session, request report.WindowsRequest) (*report.Report, error) {
	if err := s.requireAll(); err != nil {
		return nil, err
	}
	checker, ok := s.engine.(windowsChecker)
	if !ok {
		return nil, win32.ErrNotSupported
	}
	cluster := validate.WindowsCluster{Tools: request.Tools}
	if !request.Time.IsZero() {
		cluster.CallerSkew = time.Until(request.Time)
	}
	for year, version := range schema.Personas() {
		if version.Build == s.Version().Build {
			cluster.Persona = year
		}
	}
	var name domainjoin.Name
	var domain string
	err := s.read(func(tx *registry.Tx) (failed error) {
		if domain, failed = s.accountDomain(tx); failed == nil {
			name, failed = describeCoreName(s, tx, &cluster)
		}
		return failed
	})
	if err != nil {
		return nil, err
	}
	if domain != "" && name.Name != "" {
		cluster.DomainProblem = accountProblem(s.accountState(name.Name, &name))
	}
	now, err := s.Health()
	if err != nil {
		return nil, err
	}
	return checker.CheckWindows(s.ctx, &now, cluster)
}

// describeCoreName fills in the suffix and the state of the cluster's name, and returns that name.
// The name is empty if the cluster has no name resource.
func describeCoreName(s *Session, tx *registry.Tx, cluster *validate.WindowsCluster) (name domainjoin.Name, err error) {
	if cluster.Suffix, err = shownSuffix(s, tx, nil); err != nil {
		return name, err
	}
	r, err := s.coreName(tx)
	if errors.Is(err, win32.ErrResourceNotFound) {
		return name, nil
	}
	if err != nil {
		return name, err
	}
	state, errState := s.resourceState(tx, r)
	configured, errSuffix := s.configuredSuffix(tx, r)
	cluster.NameOnline, cluster.SuffixOfMachine = state == failover.ResourceOnline, configured == ""
	name, _, err = s.nameInDomain(tx, r)
	return name, errors.Join(errState, errSuffix, err)
}

// accountProblem describes the result of a logon as a computer. It returns "" for a success.
func accountProblem(state AccountState, err error) string {
	if err != nil {
		return err.Error()
	}
	return map[AccountState]string{
		AccountGood:         "",
		AccountNoController: "no domain controller answers",
		AccountMissing:      "the domain has no account with its name",
		AccountWrongKey:     "the node lacks the account's current key",
		AccountDisabled:     "the account is disabled",
	}[state]
}
