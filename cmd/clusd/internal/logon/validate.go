package logon

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"net"
	"os"

	"clusd/cmd/clusd/internal/config"
	"clusd/internal/cluster/validate"
)

// KerberosFacts runs the checks of CheckKeytab for a cluster validation.
func KerberosFacts(ctx context.Context, c *config.Config, cluster string) validate.Kerberos {
	facts := validate.Kerberos{Keytab: c.Keytab, Required: c.Policy == config.PolicyKerberos}
	if _, err := os.Stat(c.Keytab); c.Policy == config.PolicyLocal || errors.Is(err, fs.ErrNotExist) {
		return facts
	}
	facts.Enabled = true
	k := keytabCheck{setupCheck: setupCheck{c: c, out: io.Discard}, names: []string{c.NodeName, cluster}, lookup: net.DefaultResolver.LookupHost}
	if err := k.run(ctx); err != nil && k.wrong == nil {
		k.wrong = append(k.wrong, err.Error())
	}
	facts.Problems, facts.Notes = k.wrong, k.right
	return facts
}
