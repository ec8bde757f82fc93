package suitecmd

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"clusd/internal/frontend/shapes"
)

// readOnlyFlags lists the flags that have a meaning with --read-only.
var readOnlyFlags = []string{"read-only", "target", "user", "kerberos", "out", "timeout"}

// checkReadOnly refuses the flags of the cases, which --read-only does not run.
func checkReadOnly(cmd *cobra.Command) (err error) {
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if f.Changed && !slices.Contains(readOnlyFlags, f.Name) {
			err = fmt.Errorf("--%s cannot be given with --read-only, which runs no cases", f.Name)
		}
	})
	return err
}

// compareShapes runs the mode --read-only. It writes the report even if the run ends early.
func (c *conformance) compareShapes(cmd *cobra.Command) error {
	a := c.target.Admin
	report, err := shapes.Compare(cmd.Context(), shapes.Server{
		Host: c.target.Host, User: a.User, Domain: a.Domain, Password: a.Password, Tickets: a.Tickets, Timeout: c.target.Patience,
	})
	if err != nil {
		err = fmt.Errorf("%s: %w", c.target.Host, err)
	}
	if report == nil {
		return err
	}
	if n := report.Differing(); n > 0 {
		err = errors.Join(err, fmt.Errorf("the report lists the answers that differ from clusd's: %d", n))
	}
	return errors.Join(c.output(cmd.OutOrStdout(), report.Write), err)
}
