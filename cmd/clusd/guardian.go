package main

import (
	"encoding/json"
	"fmt"

	"github.com/spf13/cobra"

	"clusd/clusdb"
	"clusd/cmd/clusd/internal/node"
	"clusd/resmon/guard"
)

// guardianCommand is the guardian, which a node starts. People do not.
func guardianCommand() *cobra.Command {
	return &cobra.Command{
		Use: "guardian", Hidden: true, Args: noArgs,
		RunE: func(*cobra.Command, []string) error {
			node.SetAutogroup(node.NiceService) // it has the priority of its clusd, but a session of its own
			return guard.Run(guard.Options{Reporter: newReporter})
		},
	}
}

// newReporter makes what tells the other nodes that this one has stopped; peers is a clusdb.GuardianInfo.
func newReporter(peers string) (guard.Reporter, error) {
	var info clusdb.GuardianInfo
	if err := json.Unmarshal([]byte(peers), &info); err != nil {
		return nil, fmt.Errorf("read what to tell the other nodes: %w", err)
	}
	return clusdb.NewReporter(info)
}
