package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"clusd/internal/api/forecast"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/manifest"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

const applyHelp = `Create or update the groups, resources, clones, group sets, affinity rules and fault domains that YAML
files declare. The command validates everything, prints the required steps and asks for confirmation.
Anything that the files do not mention stays unchanged, and an empty list clears a setting. Applying
the same files again changes nothing.
`

// applyFlags holds the flags of apply.
type applyFlags struct {
	paths       []string
	dry, wait   bool
	waitTimeout time.Duration
}

func (a *app) applyCommand() *cobra.Command {
	var f applyFlags
	cmd := &cobra.Command{
		Use:   "apply -f FILE",
		Short: "Create or update groups and resources from YAML files",
		Long:  applyHelp + strings.TrimSuffix(manifest.Reference(), "\n"),
		Args:  noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			f.wait = f.wait || cmd.Flags().Changed("wait-timeout")
			return a.apply(cmd, &f)
		},
	}
	cmd.Flags().StringArrayVarP(&f.paths, "file", "f", nil, "YAML file, or - for standard input; may be repeated")
	cmd.Flags().BoolVar(&f.dry, "dry-run", false, "only validate the files, and print the steps and their effects")
	yesFlag(cmd)
	cmd.Flags().BoolVar(&f.wait, "wait", false, "wait until each group has its declared state, and fail if one does not")
	cmd.Flags().DurationVar(&f.waitTimeout, "wait-timeout", 5*time.Minute, "time limit of --wait; implies --wait")
	return cmd
}

func (a *app) apply(cmd *cobra.Command, f *applyFlags) error {
	ctx := cmd.Context()
	m, err := manifest.Read(cmd.InOrStdin(), f.paths...)
	if err != nil {
		return err
	}
	var steps []manifest.Step
	err = a.run(ctx, func(c *client.Client) (failed error) {
		steps, failed = manifest.Plan(c, m)
		return failed
	})
	if err != nil {
		return err
	}
	printWarnings(cmd, m.Warnings())
	if err = a.runSteps(cmd, steps); err != nil || f.dry || !f.wait {
		return err
	}
	return a.awaitManifest(ctx, cmd.ErrOrStderr(), m, f.waitTimeout)
}

// runSteps prints the steps, asks for confirmation, and runs them.
func (a *app) runSteps(cmd *cobra.Command, steps []manifest.Step) error {
	rehearsal := manifest.Rehearsal(cmd.Context(), steps)
	if len(steps) > 0 && isSet(cmd, "dry-run") {
		_, err := a.preview(cmd, "", described("", rehearsal), func(_ *client.Client, f *forecast.Forecast) (view, error) {
			return withForecast{stepsView{steps, f}, forecastView{f, cmd.ErrOrStderr()}}, nil
		})
		return err
	}
	if err := (stepsView{Steps: append([]manifest.Step{}, steps...)}).print(a.screen(cmd), a.format); err != nil || len(steps) == 0 {
		return err
	}
	if err := a.ask(cmd, fmt.Sprintf("Do these %d steps?", len(steps)), rehearsal); err != nil {
		return err
	}
	return a.applier(cmd.ErrOrStderr()).Apply(cmd.Context(), steps)
}

type stepsView struct {
	Steps    []manifest.Step    `json:"steps"`
	Forecast *forecast.Forecast `json:"forecast,omitempty"`
}

func (v stepsView) print(s *screen, format string) error {
	if format == "json" || format == "yaml" {
		return encode(s, format, v)
	}
	for i := range v.Steps {
		fmt.Fprintln(s, "+", printable.String(v.Steps[i].Description))
	}
	if len(v.Steps) == 0 {
		fmt.Fprintln(s, "Nothing to do.")
	}
	return nil
}

// awaitManifest waits until the groups of m have their declared states, have failed, or the timeout
// has passed. It continues at another node if the connection is lost.
func (a *app) awaitManifest(ctx context.Context, notes io.Writer, m *manifest.Manifest, timeout time.Duration) error {
	const pollInterval = 250 * time.Millisecond
	w, deadline := manifest.NewWaiter(m), time.Now().Add(timeout)
	result := exit.Errorf(exit.Timeout, "the cluster did not report the states of the groups within %s", timeout)
	limited, cancel := context.WithDeadline(ctx, deadline.Add(a.retryTimeout))
	defer cancel()
	onError := func(err error) { fmt.Fprintln(notes, "clusctl:", printable.String(err.Error())) }
	err := a.repeat(limited, pollInterval, onError, func(c *client.Client) (bool, error) {
		began := time.Now()
		done, err := w.Poll(c, began)
		if done = err == nil && (done || began.After(deadline)); done {
			result = w.Err(c)
		} else {
			ops.Sleep(limited, time.Since(began)) // polling a large manifest must not keep the node busy
		}
		return done, err
	})
	if err = cmp.Or(err, exit.Classify(ctx, ctx.Err()), result); err != nil {
		return err
	}
	for _, line := range w.Summary() {
		fmt.Fprintln(notes, printable.String(line))
	}
	return nil
}

func (a *app) exportCommand() *cobra.Command {
	return a.plain(&cobra.Command{
		Use:   "export [GROUP...]",
		Short: "Print the cluster's groups as a YAML file for apply",
		Long:  "Print the named groups as a YAML file for apply. Without names, print all clones, group sets,\naffinity rules and fault domains, and all groups except the cluster's core groups.",
		RunE: func(cmd *cobra.Command, args []string) error {
			var m *manifest.Manifest
			err := a.run(cmd.Context(), func(c *client.Client) (err error) {
				m, err = manifest.Export(c, args)
				return err
			})
			if err != nil {
				return err
			}
			text, err := m.Text()
			if err == nil {
				_, err = io.WriteString(cmd.OutOrStdout(), text)
			}
			return err
		},
	}, "yaml")
}

// applier returns an Applier whose workers start at different nodes. That spreads new groups on
// Windows and older versions of clusd, which place a group on the connected node.
func (a *app) applier(progress io.Writer) *manifest.Applier {
	return &manifest.Applier{
		Connect: func(ctx context.Context, worker int, fn func(c *client.Client) error) error {
			own := *a
			if n := len(a.hosts); n > 0 {
				own.hosts = slices.Concat(a.hosts[worker%n:], a.hosts[:worker%n])
			}
			return own.run(ctx, fn)
		},
		RetryTimeout: a.retryTimeout,
		Progress:     progress,
	}
}
