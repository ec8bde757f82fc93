package admin

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/control"
	"clusd/internal/api/names"
	"clusd/internal/api/recording"
	"clusd/internal/cluster/recordingstore"
	"clusd/opnums/win32"
)

// recordingControls returns the codes that switch and collect the recording of clients' calls.
// Session.Control checks their access.
func recordingControls(class schema.Class) []controlRow {
	if class != 0 {
		return nil
	}
	return []controlRow{
		serve(control.StartRecording, startRecording, func(r *recording.StartRequest) string {
			return fmt.Sprintf("record the calls of clients for %s", time.Duration(r.Seconds)*time.Second)
		}),
		serveList(control.StopRecording, stopRecording),
		serveList(control.ReadRecordingStatus, recordingStatus),
		serve(control.ReadRecording, readRecording, func(r *recording.PageRequest) string {
			return fmt.Sprintf("collect the %.20q of node %.64q from byte %d", r.Part, r.Node, r.Offset)
		}),
	}
}

func startRecording(s *Session, r recording.StartRequest) (recording.Status, error) {
	length := time.Duration(r.Seconds) * time.Second
	if length == 0 || length > recording.MaxDuration {
		return recording.Status{}, refusef(win32.ErrInvalidParameter, "a recording lasts from 1 second to %.0f hours", recording.MaxDuration.Hours())
	}
	if err := s.change(func(tx *registry.Tx) error { return recordingstore.Start(tx, s.db.Now(), length) }); err != nil {
		return recording.Status{}, err
	}
	return recordingStatus(s)
}

func stopRecording(s *Session) (recording.Status, error) {
	if err := s.change(func(tx *registry.Tx) error { return recordingstore.Stop(tx, s.db.Now()) }); err != nil {
		return recording.Status{}, err
	}
	return recordingStatus(s)
}

// recordingStatus asks all nodes for their state. A node follows the stored setting before it
// answers, so a start or stop has taken effect when this returns.
func recordingStatus(s *Session) (status recording.Status, err error) {
	if err = s.View(func(tx *registry.Tx) (failed error) { status.Setting, failed = recordingstore.Read(tx); return failed }); err != nil {
		return status, err
	}
	nodes, err := recordingNodes(s)
	status.On, status.Nodes = status.Remaining(s.db.Now()) > 0, make([]recording.NodeStatus, len(nodes))
	var wg sync.WaitGroup
	for i, n := range nodes {
		wg.Go(func() {
			if problem := n.ask(s, nil, &status.Nodes[i]); problem != "" {
				status.Nodes[i] = recording.NodeStatus{State: recording.Unknown, Problem: problem}
			}
			status.Nodes[i].Node = n.Name
		})
	}
	wg.Wait()
	return status, err
}

func readRecording(s *Session, r recording.PageRequest) (page recording.Page, err error) {
	if r.Offset < 0 || r.Part != recording.Calls && r.Part != recording.WindowsReport {
		return page, refusef(win32.ErrInvalidParameter, "a recording has no part %.20q with the offset %d", r.Part, r.Offset)
	}
	nodes, err := recordingNodes(s)
	if err != nil {
		return page, err
	}
	at := slices.IndexFunc(nodes, func(n recordingNode) bool { return names.Equal(n.Name, r.Node) })
	if at < 0 {
		return page, refusef(win32.ErrClusterNodeNotFound, "no node is named %.64q", r.Node)
	}
	if problem := nodes[at].ask(s, &r, &page); problem != "" {
		page = recording.Page{Problem: problem}
	}
	return page, nil
}

// recordingNode is a node that may have a part of the recording.
type recordingNode struct {
	schema.Node
	up bool
}

func recordingNodes(s *Session) (list []recordingNode, err error) {
	err = s.View(func(tx *registry.Tx) error {
		nodes, failed := s.allNodes(tx)
		list = make([]recordingNode, len(nodes))
		for i := 0; i < len(nodes) && failed == nil; i++ {
			list[i].Node = nodes[i]
			list[i].up, failed = s.active(tx, nodes[i])
		}
		return failed
	})
	return list, err
}

// ask sends a question to the node and decodes its answer. It returns "" or why there is no answer.
func (n recordingNode) ask(s *Session, page *recording.PageRequest, answer any) (problem string) {
	if !n.up && n.ID != s.db.NodeID() {
		return "the node is down"
	}
	data, err := json.Marshal(recording.Question{Kind: recording.QuestionKind, Page: page})
	if err == nil {
		data, err = s.db.AskNode(s.ctx, n.ID, data)
	}
	if err == nil {
		err = json.Unmarshal(data, answer)
	}
	switch {
	case err == nil:
		return ""
	case errors.Is(err, clusdb.ErrNoAnswer):
		return err.Error()
	}
	return "the node may need a newer version of clusd: " + err.Error()
}
