package mscluster

import (
	"errors"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/winproto/cim"
	"clusd/opnums/admin"
	"clusd/opnums/win32"
)

const clusterClass = "MSCluster_Cluster"

// Control codes of the cluster.
const (
	getFQDN           = 0x0700003d
	checkVoterEvict   = 0x07000045
	checkVoterDown    = 0x07000049
	isReadyForUpgrade = 0x070000d5
	upgradeVersion    = 0x074000ce
)

// maxNodes is the number of nodes that Windows reports as the limit of a cluster.
const maxNodes = 64

func clusterWideTables() []*table {
	return []*table{
		clusterTable(),
		link("MSCluster_ClusterToQuorumResource", func(c *call, _ row) ([]row, error) {
			q, err := c.Quorum()
			if err != nil {
				return nil, err
			}
			return c.named(schema.ClassResource, q.Resource)
		}, nil),
		{name: "MSCluster_ClusterService", list: listCluster, methods: map[string]method{
			"UpdateFunctionalLevel":    changes(updateFunctionalLevel),
			"ClusterIsReadyForUpgrade": reads(readyForUpgrade),
			"CreateCloudWitness":       changes(createCloudWitness),
			"UpdateCloudWitnessKey":    changes(updateCloudWitnessKey),
		}},
		{
			name: "MSCluster_ClusterUtilities", list: single(),
			columns: []column{columns("Fqdn", func(c *call, _ row) (values, error) {
				domain, err := c.dnsDomain()
				if domain != "" {
					domain = "." + domain
				}
				return values{c.NodeName() + domain}, err
			})},
			methods: map[string]method{
				"IsClusterSupported":                  answers(true),
				"IsStorageSpacesDirectSupported":      answers(false),
				"IsStorageSpacesDirectCacheSupported": answers(false),
			},
		},
		{name: "MSCluster_StorageSpacesDirect", methods: map[string]method{
			"GetStorageSpacesDirect": reads(storageSpacesDirect),
		}},
	}
}

func listCluster(c *call) ([]row, error) {
	name, err := c.Name()
	return objectRows(admin.Named{Name: name}), err
}

func clusterTable() *table {
	return &table{
		name: clusterClass, list: listCluster,
		properties: &commonProperties{renamed: map[string]string{"Security_Descriptor": schema.ValSecurity}},
		columns: []column{
			privateColumn(),
			constants("MaxNumberOfNodes", maxNodes),
			columns("Caption Fqdn", func(c *call, r row) (values, error) {
				out, err := c.control(r.Object, getFQDN, nil)
				return values{r.Name, registry.DecodeSZ(out)}, err
			}),
			columns("QuorumType QuorumTypeValue QuorumPath QuorumLogFileSize", readQuorum),
		},
		methods: map[string]method{
			"Rename": changes(func(m *invocation) error {
				if err := m.SetName(arg[string](m, "NewName")); !errors.Is(err, win32.ErrResourcePropertiesStored) {
					return err
				}
				return nil
			}),
			"EvictNode":             withObject(schema.ClassNode, "NodeName", evictNode),
			"SetMajorityQuorum":     changes(setMajority),
			"SetNodeMajorityQuorum": changes(setNodeMajority),
			"ExecuteClusterControl": executeControl(),
			"GetNodeClusterState": reads(func(m *invocation) error {
				const notRunning, running = 3, 19 // NODE_CLUSTER_STATE
				if m.ns.server.cfg.DB.State() < clusdb.StateReadWrite {
					return m.out.Set("ClusterState", notRunning)
				}
				return m.out.Set("ClusterState", running)
			}),
		},
	}
}

func evictNode(s *admin.Session, _, node admin.Object) error { return s.EvictNode(node) }

func updateFunctionalLevel(m *invocation) error {
	const check, perform = 1, 2
	operation := uint32(perform)
	if arg[bool](m, "WhatIf") {
		operation = check
	}
	_, err := m.control(admin.Object{}, upgradeVersion, registry.EncodeDWord(operation))
	return err
}

func readyForUpgrade(m *invocation) error {
	_, err := m.control(admin.Object{}, isReadyForUpgrade, nil)
	if err != nil && !errors.Is(err, win32.ErrClusterUpgradeIncompatible) {
		return err
	}
	return m.out.Set("IsReady", err == nil)
}

// answers returns a method that reports whether clusd has a feature.
func answers(has bool) method {
	return reads(func(m *invocation) error { return m.out.Set(cim.ReturnValue, has) })
}

// storageSpacesDirect reports that the feature is disabled. The methods that enable it are refused.
func storageSpacesDirect(m *invocation) error {
	const disabled = 0
	name, err := m.Name()
	inst := cim.NewInstance(m.self.table.class)
	return errors.Join(err, inst.Set("Name", name), inst.Set("State", disabled), m.out.Set("TheStorageSpacesDirect", inst))
}
