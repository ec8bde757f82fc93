package mscluster

import (
	"cmp"
	"maps"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/location"
	"clusd/internal/api/quorumsetup"
	"clusd/internal/winproto/cim"
	"clusd/opnums/property"
)

// readQuorum returns the type of the quorum. WMI has no type of its own for a cloud witness.
func readQuorum(c *call, _ row) (values, error) {
	q, err := c.Quorum()
	switch {
	case q.Resource == "":
		return values{"Node Majority", 1, "", 0}, err
	case q.Path == "":
		return values{"Node and File Share Majority", 2, q.Path, q.LogSize}, err
	}
	return values{"Node and Disk Majority", 3, q.Path, q.LogSize}, err
}

func setNodeMajority(m *invocation) error {
	q, err := m.Quorum()
	if err != nil || q.Resource == "" {
		return err
	}
	resource, err := m.find(schema.ClassResource, q.Resource)
	if err != nil {
		return err
	}
	return m.SetQuorum(resource, "", 0)
}

// setMajority makes the resource that the argument names the witness.
func setMajority(m *invocation) error {
	const withWitness = 0x400
	resource, err := m.object(schema.ClassResource, "Resource")
	if err != nil {
		return err
	}
	return m.SetQuorum(resource, arg[string](m, "QuorumPath"), withWitness)
}

func createCloudWitness(m *invocation) error {
	if name := arg[string](m, "CloudWitnessName"); name != "" && !strings.EqualFold(name, location.TypeCloud) {
		return m.unsupported("with a CloudWitnessName")
	}
	return setCloudWitness(m, map[string]string{"AccountName": arg[string](m, "AccountName"), "EndPointInfo": arg[string](m, "EndpointInfo")})
}

func updateCloudWitnessKey(m *invocation) error {
	q, err := m.Quorum()
	if err != nil {
		return err
	}
	if q.Resource == "" {
		return cim.Errorf(cim.InvalidMethodParameters, "the cluster has no cloud witness")
	}
	resource, err := m.find(schema.ClassResource, q.Resource)
	if err != nil {
		return err
	}
	list, err := m.Properties(resource, property.Private, false)
	if err != nil {
		return err
	}
	have := map[string]string{}
	for _, p := range list {
		have[p.Name] = registry.DecodeSZ(p.Values[0].Data)
	}
	return setCloudWitness(m, have)
}

// setCloudWitness makes the store that properties name the witness, with the credentials in the
// arguments.
func setCloudWitness(m *invocation, properties map[string]string) error {
	if name := arg[string](m, "ContainerName"); cmp.Or(name, defaultContainer) != defaultContainer {
		return m.unsupported("with a ContainerName: give the container's URL as EndpointInfo")
	}
	maps.Copy(properties, map[string]string{"PrimaryKey": arg[string](m, "AccountKey"), "PrimaryToken": arg[string](m, "SASToken")})
	_, err := m.SetWitness(quorumsetup.Request{Type: location.TypeCloud, Properties: properties, AdjustTiming: true})
	return err
}

const defaultContainer = "msft-cloud-witness"
