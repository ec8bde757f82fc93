package schema

import (
	"bytes"
	_ "embed"
	"encoding/csv"
	"fmt"
	"strconv"
)

//go:embed restypes.csv
var resourceTypes []byte

// ResourceType is one of the types that every cluster has.
type ResourceType struct {
	Name, DisplayName, DLL string
	Class, Subclass        uint32 // CLUSTER_RESOURCE_CLASS and its flags
	LooksAlive, IsAlive    uint32 // milliseconds
	Characteristics        uint32 // CLUS_CHARACTERISTICS
}

// DefaultTypes lists the resource types of a new cluster.
func DefaultTypes() ([]ResourceType, error) {
	rows, err := csv.NewReader(bytes.NewReader(resourceTypes)).ReadAll()
	if err != nil {
		return nil, fmt.Errorf("resource types: %w", err)
	}
	var list []ResourceType
	for _, r := range rows[1:] {
		t := ResourceType{Name: r[0], DisplayName: r[1], DLL: r[2]}
		for i, to := range []*uint32{&t.Class, &t.Subclass, &t.LooksAlive, &t.IsAlive, &t.Characteristics} {
			n, err := strconv.ParseUint(r[3+i], 0, 32)
			if err != nil {
				return nil, fmt.Errorf("resource type %s: %w", t.Name, err)
			}
			*to = uint32(n)
		}
		list = append(list, t)
	}
	return list, nil
}
