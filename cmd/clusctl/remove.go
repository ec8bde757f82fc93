package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"clusd/internal/api/control"
	"clusd/internal/api/removal"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// removeHelp ends the help of each command that removes.
const removeHelp = `

No data is deleted. The command says what it deletes and where the data stays, and then asks. ` +
	`It stops nothing if another object needs one of those that it would delete.`

// removes makes cmd stop and delete the database, file server or disk that it names.
func (a *app) removes(kind removal.Kind, cmd *cobra.Command) *cobra.Command {
	cmd.Use, cmd.Args = "rm NAME", takes("NAME")
	cmd.Long += removeHelp
	f := waitingFlags(cmd, 5*time.Minute)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		request := removal.Request{Kind: kind, Name: args[0]}
		var plan removal.Plan
		err := a.run(cmd.Context(), func(c *client.Client) error { return callRemoval(c, control.PlanRemoval, request, &plan) })
		if err != nil {
			return err
		}
		request.Only = plan.Resources
		if !f.dry && !f.yes {
			writeRemoval(&screen{Writer: cmd.ErrOrStderr(), width: stderrWidth()}, "This deletes", &plan)
		}
		proceed, err := a.preview(cmd, fmt.Sprintf("Delete %s %q?", kind, plan.Name), func(c *client.Client, out io.Writer, dry bool) error {
			if !dry {
				return callRemoval(c, control.Remove, request, new(removal.Plan))
			}
			writeRemoval(&screen{Writer: out}, "would delete", &plan)
			return nil
		}, nil)
		if !proceed {
			return err
		}
		if err = a.remove(cmd.Context(), request, &plan, f.limit); err != nil {
			return err
		}
		result := &document{plan, plan.Name, func(s *screen, _ bool) { writeRemoval(s, "Deleted", &plan) }}
		return result.print(a.screen(cmd), a.format)
	}
	return cmd
}

func callRemoval(c *client.Client, code control.JSON[removal.Request, removal.Plan], request removal.Request, plan *removal.Plan) error {
	err := ops.Call(c, code, request, plan)
	if errors.Is(err, win32.ErrInvalidParameter) {
		return exit.With(exit.Usage, err)
	}
	return ops.IfUnsupported(err, fmt.Errorf("the server cannot delete a %s in one step: it needs a newer version of clusd", request.Kind))
}

// remove repeats a request until its objects are deleted, and keeps plan up to date.
func (a *app) remove(ctx context.Context, request removal.Request, plan *removal.Plan, limit time.Duration) error {
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	done, inDoubt := false, false
	err := a.repeat(limited, pollInterval, func(error) {}, func(c *client.Client) (bool, error) {
		var now removal.Plan
		failed := callRemoval(c, control.Remove, request, &now)
		switch {
		case inDoubt && client.Gone(failed): // an earlier attempt has deleted it
			plan.Running = nil
		case client.Lost(failed) || client.Unready(failed):
			inDoubt = true
			return false, failed
		case failed != nil:
			return true, failed
		default:
			*plan = now
		}
		done = plan.Running == nil
		return done, nil
	})
	switch {
	case done:
		return nil
	case err != nil && limited.Err() == nil:
		return err
	case ctx.Err() != nil:
		return exit.Classify(ctx, ctx.Err())
	}
	return exit.Errorf(exit.Timeout, "timed out: %s %q is still stopping, and is deleted only if you repeat the command", request.Kind, plan.Name)
}

// writeRemoval writes what a removal deletes, after a verb, and then what stays.
func writeRemoval(s *screen, verb string, plan *removal.Plan) {
	var parts []string
	if plan.Clone != "" {
		parts = append(parts, fmt.Sprintf("clone %q with its instances", plan.Clone))
	}
	for _, name := range plan.Resources {
		parts = append(parts, "resource "+quoted(name))
	}
	for _, name := range plan.Groups {
		parts = append(parts, "group "+strconv.Quote(name))
	}
	s.sentence("%s %s.", verb, strings.Join(parts, ", "))
	for _, note := range plan.Notes {
		s.sentence("%s", note)
	}
}

// quoted puts a name in quotes, but does not double the backslashes of a File Server's name.
func quoted(name string) string { return `"` + name + `"` }
