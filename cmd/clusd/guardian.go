package main

import (
	"encoding/json"
	"fmt"

	"github.com/spf13/cobra"

	"clusd/clusdb"
	"clusd/cmd/clusd/internal/node"
	"clusd/resmon/guard"
)

// guardianCommand runs the guardian. Only a node starts it.
func guardianCommand() *cobra.Command {
	return &cobra.Command{
		Use: "guardian", Hidden: true, Args: noArgs,
		RunE: func(*cobra.Command, []string) error {
			node.SetAutogroup(node.NiceService) // the nice value is inherited, but the session is new
			return guard.Run(guard.Options{Reporter: newReporter})
		},
	}
}

// newReporter creates the reporter that notifies the other nodes when this node has stopped. peers
// is a clusdb.GuardianInfo in JSON.
func newReporter(peers string) (guard.Reporter, error) {
	var info clusdb.GuardianInfo
	if err := json.Unmarshal([]byte(peers), &info); err != nil {
		return nil, fmt.Errorf("decode the guardian's peer list: %w", err)
	}
	return clusdb.NewReporter(info)
}
