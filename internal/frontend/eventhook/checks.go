package eventhook

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"clusd/clusdb/registry"
	"clusd/internal/api/alert"
	"clusd/internal/api/health"
	"clusd/internal/host/condition"
)

// This file finds, before an event is lost, what would keep another leader from sending it.

const checkInterval = 10 * time.Second

var (
	differTask = condition.Spec{
		Kind: health.AlertsDiffer, Text: "the receivers in clusd.yaml are different",
		Advice: "only the leader sends, so make the key events the same everywhere, or use clusctl alert set",
	}
	oldNodeTask = condition.Spec{Kind: health.AlertsDiffer, Text: "alerts are sent only", Advice: "upgrade the other nodes"}
)

func (s *Service) checkScripts() {
	for _, to := range s.allSenders() {
		var err error
		if path := to.receiver.Load().Script; path != "" {
			_, err = exec.LookPath(path)
		}
		to.trouble.scriptChecked(err)
	}
}

func (s *Service) checkNodes() {
	s.reload() // the last attempt may have failed
	s.cfg.DB.Conditions().Report(differTask, s.compareFiles())
	s.cfg.DB.Conditions().Report(oldNodeTask, s.checkVersions())
}

// checkVersions reports an older node that has joined a cluster with receivers.
func (s *Service) checkVersions() error {
	senders := s.allSenders()
	if len(senders) > len(s.cfg.InFile) && !s.cfg.DB.AllKnow(registry.MachineVersion) {
		return errors.New("an older clusd ignores the cluster's receivers while it leads")
	}
	hasFormat := func(to *sender) bool { return to.receiver.Load().Format != alert.OwnFormat }
	if slices.ContainsFunc(senders, hasFormat) && !s.cfg.DB.AllKnow(registry.RoutineVersion) {
		return errors.New("an older clusd ignores the formats of webhooks while it leads")
	}
	return nil
}

// digests identifies the receivers in clusd.yaml, by name.
func (s *Service) digests() map[string]string {
	sums := map[string]string{}
	for _, r := range s.cfg.InFile {
		sums[r.Name] = fmt.Sprintf("%x", sha256.Sum256([]byte(r.Webhook+r.Script)))
	}
	return sums
}

// compareFiles names the nodes that lack a receiver of this node's clusd.yaml. It skips a node that
// does not answer, such as one of an earlier release.
func (s *Service) compareFiles() error {
	if len(s.cfg.InFile) == 0 {
		return nil
	}
	nodes, _ := s.nodesUp() // a damaged store is a finding of its own
	own := s.digests()
	var differences []string
	for _, n := range nodes {
		theirs, err := s.ask(s.ctx, n.ID, question{Kind: askDigests})
		for _, r := range s.cfg.InFile {
			if err == nil && theirs.Digests[r.Name] != own[r.Name] {
				differences = append(differences, r.Name+" differs on "+n.Name)
			}
		}
	}
	if differences == nil {
		return nil
	}
	return errors.New(strings.Join(differences, ", "))
}
