// Package timeflag gives the flags of a program the syntax of package duration.
package timeflag

import (
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"clusd/internal/text/duration"
)

// Extend makes each duration flag of a command and its subcommands accept what duration.Parse does.
// Call it once, after the last flag is defined.
func Extend(cmd *cobra.Command) {
	cmd.Flags().VisitAll(extend)
	cmd.PersistentFlags().VisitAll(extend)
	for _, sub := range cmd.Commands() {
		Extend(sub)
	}
}

func extend(f *pflag.Flag) {
	if _, done := f.Value.(value); done || f.Value.Type() != "duration" {
		return
	}
	f.Value = value{f.Value}
	switch d, err := time.ParseDuration(f.DefValue); {
	case err != nil:
	case d == 0:
		f.DefValue = "0" // the help then names no default
	default:
		f.DefValue = duration.Format(d)
	}
}

// value translates a time for the value of a duration flag.
type value struct{ pflag.Value }

func (v value) Set(text string) error {
	d, err := duration.Parse(text)
	if err != nil {
		return err
	}
	return v.Value.Set(d.String())
}
