// Package candidacy publishes whether an instance can be promoted, for the types that keep a record.
package candidacy

import (
	"context"
	"strings"
	"time"

	"clusd/resmon/types"
)

// CallTime limits one call to the cluster. It is longer than an election.
const CallTime = 10 * time.Second

const maxClause = 400 // bytes

// Clause makes a text one short line.
func Clause(text string) string {
	text = strings.Join(strings.Fields(text), " ")
	return strings.ToValidUTF8(text[:min(len(text), maxClause)], "")
}

// Attributes returns the node attributes for a score, or else the reason for its lack.
func Attributes(clone, score, objection string) map[string]string {
	clone = strings.ToLower(clone)
	return map[string]string{types.ScorePrefix + clone: score, types.ObjectionPrefix + clone: objection}
}

// Publish sets attributes of this node in one change, unless stored has them. It deletes empty ones.
func Publish(ctx context.Context, keeper types.RecordKeeper, resource string, stored, next map[string]string) error {
	values, differs := map[string]*string{}, false
	for name, value := range next {
		if differs, values[name] = differs || stored[name] != value, nil; value != "" {
			values[name] = &value
		}
	}
	if !differs {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, CallTime)
	defer cancel()
	return keeper.SetAttributes(ctx, resource, values)
}
