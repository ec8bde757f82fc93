package probe

import (
	"clusd/clusdb/registry"
	"clusd/internal/api/claims"
	"clusd/internal/cluster/claimindex"
	"clusd/internal/cluster/validate"
)

// loadClaims finds the resources that are configured with what another holder has.
func loadClaims(tx *registry.Tx, f *validate.Facts) error {
	v, err := claimindex.Read(tx)
	if err != nil {
		return err
	}
	checked, list := v.Duplicates()
	f.Claims = validate.Claims{Checked: checked}
	for _, d := range list {
		f.Claims.Duplicates = append(f.Claims.Duplicates, validate.Duplicate{
			Resource: d.Resource.String(), Holder: d.Holder.String(), Thing: d.Claim.Text, PerNode: d.Claim.Reach == claims.Node,
		})
	}
	return nil
}
