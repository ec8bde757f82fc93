package engine

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/attribute"
	"clusd/resmon/types"
)

// Attributes are texts that agents keep for a node or for the cluster. Those that last until a
// reboot are in one volatile record for each incarnation, and the others are registry values. Their
// names are in lower case.

// keyAttributes holds lasting attributes, below the root and below each node.
const keyAttributes = "Attributes"

// infinity is the greatest promotion score, as in Pacemaker.
const infinity = 1_000_000

func attributesRecord(incarnation uint64) string {
	return fmt.Sprintf("%s%016x", attributesAt, incarnation)
}

// attributesKey returns the path of a node's lasting attributes, or of the cluster's for node 0.
func attributesKey(node uint32) string {
	if node == 0 {
		return keyAttributes
	}
	return schema.KeyNodes + `\` + strconv.FormatUint(uint64(node), 10) + `\` + keyAttributes
}

func isAttributesKey(path string) bool {
	return strings.EqualFold(path[strings.LastIndex(path, `\`)+1:], keyAttributes)
}

// lastingAttributes reads the attributes of a node, or of the cluster for node 0.
func lastingAttributes(tx *registry.Tx, node uint32) (map[string]string, error) {
	all := map[string]string{}
	key, err := tx.OpenKey(registry.Root, attributesKey(node))
	if errors.Is(err, registry.ErrNotFound) {
		return all, nil
	}
	if err != nil {
		return nil, err
	}
	b, err := values(tx, key)
	for name := range b {
		all[name] = b.text(name)
	}
	return all, err
}

// rebootAttributes reads the attributes of an incarnation.
func rebootAttributes(tx *registry.Tx, incarnation uint64) (map[string]string, error) {
	all, err := peek[map[string]string](tx, attributesRecord(incarnation))
	if all == nil || *all == nil {
		return map[string]string{}, err
	}
	return *all, err
}

// incarnationOfNode returns the incarnation of a node, or 0 if it is down.
func incarnationOfNode(tx *registry.Tx, node uint32) (uint64, error) {
	states, err := tx.NodeStates()
	if at := slices.IndexFunc(states, func(n registry.NodeState) bool { return n.Node == node && n.Up }); at >= 0 {
		return states[at].Incarnation, err
	}
	return 0, err
}

// NodeAttributes reads the attributes of a node: those that last until it goes down, and those that
// last until it is evicted.
func NodeAttributes(tx *registry.Tx, node uint32) (reboot, forever map[string]string, err error) {
	incarnation, err := incarnationOfNode(tx, node)
	reboot, rebootErr := rebootAttributes(tx, incarnation)
	forever, foreverErr := lastingAttributes(tx, node)
	return reboot, forever, errors.Join(err, rebootErr, foreverErr)
}

// nodeScores holds the promotion scores of a node, and the objections of its instances, by clone.
type nodeScores struct {
	values     map[string]int32
	objections map[string]string
	prospects  map[string]failover.Prospect
	answers    map[string]string
}

func (s nodeScores) equal(other nodeScores) bool {
	return maps.Equal(s.values, other.values) && maps.Equal(s.objections, other.objections) && maps.Equal(s.prospects, other.prospects) &&
		maps.Equal(s.answers, other.answers)
}

// maxObjectionBytes limits an objection, because decisions quote those of several nodes.
const maxObjectionBytes = 512

// readScores returns the promotion scores of a node.
func readScores(tx *registry.Tx, n registry.NodeState) (nodeScores, error) {
	all, err := lastingAttributes(tx, n.Node)
	reboot, rebootErr := rebootAttributes(tx, n.Incarnation)
	if err = errors.Join(err, rebootErr); err != nil {
		return nodeScores{}, err
	}
	scores := nodeScores{map[string]int32{}, map[string]string{}, map[string]failover.Prospect{}, map[string]string{}}
	for name, text := range (&attribute.Node{Reboot: reboot, Forever: all}).Effective() {
		if clone, ok := strings.CutPrefix(name, types.ScorePrefix); ok {
			if score, valid := parseScore(text); valid {
				scores.values[clone] = score
			}
		}
		if clone, ok := strings.CutPrefix(name, types.ObjectionPrefix); ok {
			scores.objections[clone] = strings.ToValidUTF8(text[:min(len(text), maxObjectionBytes)], "")
			scores.prospects[clone] = prospect(reboot, clone)
		}
		if clone, ok := strings.CutPrefix(name, types.PreparedPrefix); ok {
			scores.answers[clone] = strings.ToValidUTF8(text[:min(len(text), maxObjectionBytes)], "")
		}
	}
	return scores, nil
}

// parseScore parses a promotion score. A number beyond infinity counts as infinity.
func parseScore(text string) (score int32, ok bool) {
	text = strings.Replace(strings.ToUpper(strings.TrimSpace(text)), "INFINITY", strconv.Itoa(infinity), 1)
	n, err := strconv.ParseInt(text, 10, 32)
	return int32(min(max(n, -infinity), infinity)), err == nil || errors.Is(err, strconv.ErrRange)
}

// The refusals of WriteAttributes.
var (
	ErrNodeDown          = errors.New("the node is down")
	ErrTooManyAttributes = fmt.Errorf("there are already %d attributes", attribute.MaxPerNode)
)

// WriteAttributes sets attributes of a node, and deletes those whose value is nil. The names are in
// lower case. The lasting attributes of node 0 are those of the cluster.
func WriteAttributes(tx *registry.Tx, node uint32, lifetime attribute.Lifetime, changes map[string]*string) error {
	if lifetime == attribute.Reboot {
		return writeReboot(tx, node, changes)
	}
	return writeLasting(tx, node, changes)
}

// applyChanges applies changes to a set of attributes, and returns the names of those that differ.
func applyChanges(all map[string]string, changes map[string]*string) (names []string, err error) {
	count := len(all)
	for _, name := range slices.Sorted(maps.Keys(changes)) {
		switch old, had := all[name]; {
		case changes[name] == nil && had:
			delete(all, name)
		case changes[name] != nil && (!had || old != *changes[name]):
			all[name] = *changes[name]
		default:
			continue
		}
		names = append(names, name)
	}
	if len(all) > max(count, attribute.MaxPerNode) {
		return nil, ErrTooManyAttributes
	}
	return names, nil
}

// writeReboot writes attributes of a node's incarnation.
func writeReboot(tx *registry.Tx, node uint32, changes map[string]*string) error {
	incarnation, err := incarnationOfNode(tx, node)
	if incarnation == 0 || err != nil {
		return cmp.Or(err, ErrNodeDown)
	}
	all, err := rebootAttributes(tx, incarnation)
	if err = errors.Join(err, tx.GuardVolatile(attributesRecord(incarnation))); err != nil {
		return err
	}
	if names, full := applyChanges(all, changes); names == nil {
		return full
	}
	tx.Requires(registry.AffinityVersion)
	return put(tx, attributesRecord(incarnation), all)
}

// writeLasting writes attributes of a node, or of the cluster for node 0.
func writeLasting(tx *registry.Tx, node uint32, changes map[string]*string) error {
	all, err := lastingAttributes(tx, node)
	if err != nil {
		return err
	}
	names, err := applyChanges(all, changes)
	if names == nil {
		return err
	}
	key, _, err := tx.CreateKey(registry.Root, attributesKey(node), nil)
	for _, name := range names {
		switch value := changes[name]; {
		case err != nil:
		case value == nil:
			err = tx.DeleteValue(key, name)
		default:
			err = tx.SetString(key, name, *value)
		}
	}
	return err
}
