// Package witness shows and sets a witness on a share, on a disk or in a cloud.
package witness

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"clusd/internal/api/control"
	"clusd/internal/api/location"
	"clusd/internal/api/quorumsetup"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// State returns the state of the cluster's witness. It returns nil if there is none, or if the
// server does not tell.
func State(c *client.Client) (*quorumsetup.State, error) {
	var s quorumsetup.State
	err := ops.Call(c, control.ReadWitness, control.None{}, &s)
	if errors.Is(err, ops.ErrNoBulk) || err == nil && s.Store == "" && s.Host == "" {
		return nil, nil
	}
	return &s, err
}

// Describe returns one line about a witness.
func Describe(s *quorumsetup.State) string {
	health, vote := "healthy", "has no vote now"
	switch {
	case !s.Healthy && s.Problem != "":
		health = "FAILED (" + s.Problem + ")"
	case !s.Healthy:
		health = "not checked by all nodes yet"
	}
	if s.Votes {
		vote = "has a vote"
	}
	name := s.Store
	if s.Host != "" {
		name = "machine " + s.Host
	}
	return fmt.Sprintf("Witness: %s, %s, %s", name, health, vote)
}

// Remarks returns the lines that follow the one of Describe.
func Remarks(s *quorumsetup.State) (lines []string) {
	if !s.Expires.IsZero() {
		lines = append(lines, "Credentials: valid until "+s.Expires.UTC().Format(time.RFC3339))
	}
	return append(lines, flawLines(s.Flaws)...)
}

func flawLines(flaws []location.Flaw) (lines []string) {
	for _, f := range flaws {
		label := "Warning: "
		if f.Serious {
			label = "Problem: "
		}
		lines = append(lines, label+f.String())
	}
	return lines
}

// Set sends a request, and returns the lines that report its outcome. store names the store in them.
func Set(c *client.Client, req quorumsetup.Request, store string) (report []string, err error) {
	var r quorumsetup.Result
	err = ops.Call(c, control.SetWitness, req, &r)
	switch {
	case errors.Is(err, ops.ErrNoBulk):
		return nil, fmt.Errorf("this server cannot set up a witness; it is an older clusd, or not clusd: %w", win32.ErrInvalidFunction)
	case err != nil:
		return nil, err
	case r.TooSlow:
		return nil, errors.New(r.Refusal + ": repeat the command with --adjust-timing to set that")
	case r.Refusal != "":
		return nil, errors.New(r.Refusal)
	case req.Remove:
		return []string{removal(r.Resource, req.DryRun)}, nil
	}
	var times []string
	for _, p := range r.Nodes {
		times = append(times, fmt.Sprintf("%s in %v", p.Node, p.Latency.Round(100*time.Microsecond)))
	}
	report = append(report, "the store answers "+strings.Join(times, ", "))
	report = append(report, flawLines(r.Flaws)...)
	if req.DryRun {
		if r.Timing != "" {
			report = append(report, "would adjust the timing: "+r.Timing)
		}
		return append(report, "would make "+store+" the witness"), nil
	}
	if r.Timing != "" {
		report = append(report, "adjusted the timing: "+r.Timing)
	}
	vote := "it has a vote"
	if !r.Votes {
		vote = "it gets a vote when the number of nodes that vote is even"
	}
	return append(report, fmt.Sprintf("%s is the witness, as resource %q; %s", store, r.Resource, vote)), nil
}

func removal(resource string, dry bool) string {
	switch {
	case resource == "":
		return "the cluster has no share, disk or cloud witness"
	case dry:
		return fmt.Sprintf("would remove the witness and its resource %q", resource)
	}
	return fmt.Sprintf("removed the witness and its resource %q", resource)
}
