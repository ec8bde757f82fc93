package main

import (
	"context"
	"io"

	"clusd/cmd/clusctl/internal/compat"
)

// runCompat runs a command line in the syntax of cluster.exe and returns its exit code. That syntax
// has none of clusctl's flags.
func runCompat(ctx context.Context, args []string, out, errs io.Writer) int {
	a := newApp()
	return compat.Run(ctx, compat.Env{
		SetHost:  func(host string) { a.hosts = []string{host} },
		Connect:  a.run,
		ShowLogs: a.showLogs,
	}, args, out, errs)
}
