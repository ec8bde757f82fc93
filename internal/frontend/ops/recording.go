package ops

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"clusd/internal/api/control"
	"clusd/internal/api/recording"
	"clusd/internal/frontend/exit"
	"clusd/opnums/client"
)

var errNoRecording = errors.New("this node cannot record calls: connect to a node with a current version of clusd")

// StartRecording makes all nodes record the calls of clients for the given time. If a recording
// runs, it gets that end.
func StartRecording(c *client.Client, length time.Duration) (s recording.Status, err error) {
	if length < time.Second || length > recording.MaxDuration {
		return s, exit.Usagef("a recording lasts from 1 second to %.0f hours, and not %s", recording.MaxDuration.Hours(), length)
	}
	err = Call(c, control.StartRecording, recording.StartRequest{Seconds: uint32(length / time.Second)}, &s)
	return s, IfUnsupported(err, errNoRecording)
}

// StopRecording ends the recording, if one runs. The nodes keep it.
func StopRecording(c *client.Client) (s recording.Status, err error) {
	err = Call(c, control.StopRecording, control.None{}, &s)
	return s, IfUnsupported(err, errNoRecording)
}

// RecordingStatus describes the latest recording.
func RecordingStatus(c *client.Client) (s recording.Status, err error) {
	err = Call(c, control.ReadRecordingStatus, control.None{}, &s)
	return s, IfUnsupported(err, errNoRecording)
}

// CollectRecording adds each node's calls and its windows-report to r. What a node cannot give is
// one of r.Problems, and no error.
func CollectRecording(c *client.Client, r *recording.Report) error {
	status, err := RecordingStatus(c)
	if errors.Is(err, errNoRecording) {
		r.Problems = append(r.Problems, err.Error()+", or run clusd windows-report on each node")
		return nil
	}
	if err != nil {
		return err
	}
	r.Recording = status.Setting
	for _, n := range status.Nodes {
		node := recording.NodeReport{NodeStatus: n}
		if n.Problem != "" {
			r.Problems = append(r.Problems, n.Node+": "+n.Problem)
		}
		if n.State != recording.Unknown {
			if err = collectNode(c, r, &node); err != nil {
				return fmt.Errorf("collect the recording of %s: %w", n.Node, err)
			}
		}
		r.Nodes = append(r.Nodes, node)
	}
	slices.SortStableFunc(r.Calls, func(a, b recording.Call) int { return a.Time.Compare(b.Time) })
	return nil
}

// collectNode fills n.WindowsReport, and appends the node's calls to r.
func collectNode(c *client.Client, r *recording.Report, n *recording.NodeReport) error {
	note := func(part recording.Part, problem string) {
		if problem != "" {
			r.Problems = append(r.Problems, fmt.Sprintf("%s: its %s: %s", n.Node, part, problem))
		}
	}
	data, problem, err := readPart(c, recording.PageRequest{Node: n.Node, Part: recording.WindowsReport}, recording.MaxBytes)
	if err != nil {
		return err
	}
	if json.Valid(data) {
		n.WindowsReport = data
	} else if problem == "" {
		problem = "it has changed while it was read"
	}
	note(recording.WindowsReport, problem)

	// Calls that arrive from now on are left out, so that a busy node cannot prolong the reading.
	request := recording.PageRequest{Node: n.Node, Part: recording.Calls, Started: r.Recording.Started}
	if data, problem, err = readPart(c, request, min(n.Bytes, recording.MaxBytes)); err != nil {
		return err
	}
	note(recording.Calls, problem)
	damaged := 0
	for line := range bytes.Lines(data) {
		var call recording.Call
		if json.Unmarshal(line, &call) != nil {
			damaged++
			continue
		}
		r.Calls = append(r.Calls, call)
	}
	if damaged > 0 {
		note(recording.Calls, fmt.Sprintf("%d damaged lines are left out", damaged))
	}
	return nil
}

// readPart reads at most limit bytes of a node's part. With a problem it returns what it has read.
func readPart(c *client.Client, request recording.PageRequest, limit int64) (data []byte, problem string, err error) {
	for request.Offset < limit {
		var page recording.Page
		if err = Call(c, control.ReadRecording, request, &page); err != nil {
			return nil, "", err
		}
		data, problem = append(data, page.Data...), page.Problem
		if request.Offset = int64(len(data)); len(page.Data) < recording.PageBytes {
			break
		}
	}
	return data[:min(request.Offset, limit)], problem, nil
}
