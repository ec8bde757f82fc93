package node

import (
	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/failover/checkpoint"
	"clusd/internal/cluster/netmon"
	"clusd/internal/host/tlscert"
)

// clusterKeys returns the keys outside package clusdb that a key rotation replaces.
func clusterKeys() []clusdb.ClusterKey {
	return []clusdb.ClusterKey{
		{Replace: netmon.RequestKey, Check: netmon.CheckKeyReplaced},
		{Replace: checkpoint.ReplaceKey},
		{Replace: replaceCertificateKey},
	}
}

// replaceCertificateKey gives the cluster's HTTPS certificate a new key.
func replaceCertificateKey(tx *registry.Tx) error {
	data, err := tx.Secret(certificateSecret)
	if err != nil || data == nil {
		return err
	}
	if data, err = tlscert.Rekey(data); err != nil {
		return err
	}
	return tx.SetSecret(certificateSecret, data)
}

// dropOldCertificate deletes the HTTPS certificate of a backup that is older than the end of a key
// rotation, so that no node presents it again.
func dropOldCertificate(tx *registry.Tx) error {
	r, err := clusdb.ReadKeyRotation(tx)
	if err != nil || r.Step == "" {
		return err
	}
	return tx.SetSecret(certificateSecret, nil)
}
