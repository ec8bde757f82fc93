package opnums

import (
	"slices"
	"unicode/utf16"

	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// addResourceDependency implements ApiAddResourceDependency ([MS-CMRP] 3.1.4.2.20).
func addResourceDependency(c *call, _ *wire.AddResourceDependencyIn, _ *wire.AddResourceDependencyOut) error {
	return c.session.AddDependency(c.object(0), c.object(1))
}

// removeResourceDependency implements ApiRemoveResourceDependency ([MS-CMRP] 3.1.4.2.21).
func removeResourceDependency(c *call, _ *wire.RemoveResourceDependencyIn, _ *wire.RemoveResourceDependencyOut) error {
	return c.session.RemoveDependency(c.object(0), c.object(1))
}

// canResourceBeDependent implements ApiCanResourceBeDependent ([MS-CMRP] 3.1.4.2.22).
func canResourceBeDependent(c *call, _ *wire.CanResourceBeDependentIn, _ *wire.CanResourceBeDependentOut) error {
	return c.session.CheckDependency(c.object(0), c.object(1))
}

// setResourceDependencyExpression implements ApiSetResourceDependencyExpression
// ([MS-CMRP] 3.1.4.2.109).
func setResourceDependencyExpression(c *call, in *wire.SetResourceDependencyExpressionIn, _ *wire.SetResourceDependencyExpressionOut) error {
	return c.session.SetDependencies(c.object(0), in.DependencyExpression)
}

// getResourceDependencyExpression implements ApiGetResourceDependencyExpression
// ([MS-CMRP] 3.1.4.2.110).
func getResourceDependencyExpression(c *call, _ *wire.GetResourceDependencyExpressionIn, out *wire.GetResourceDependencyExpressionOut) (err error) {
	out.DependencyExpression, err = c.session.Dependencies(c.object(0))
	return err
}

// getResourceNetworkName implements ApiGetResourceNetworkName ([MS-CMRP] 3.1.4.2.111).
func getResourceNetworkName(c *call, _ *wire.GetResourceNetworkNameIn, out *wire.GetResourceNetworkNameOut) (err error) {
	out.Name, err = c.session.NetworkName(c.object(0))
	return err
}

// addResourceNode implements ApiAddResourceNode ([MS-CMRP] 3.1.4.2.24).
func addResourceNode(c *call, _ *wire.AddResourceNodeIn, _ *wire.AddResourceNodeOut) error {
	return c.session.AddPossibleOwner(c.object(0), c.object(1))
}

// removeResourceNode implements ApiRemoveResourceNode ([MS-CMRP] 3.1.4.2.25).
func removeResourceNode(c *call, _ *wire.RemoveResourceNodeIn, _ *wire.RemoveResourceNodeOut) error {
	return c.session.RemovePossibleOwner(c.object(0), c.object(1))
}

// setGroupNodeList implements ApiSetGroupNodeList ([MS-CMRP] 3.1.4.2.55).
func setGroupNodeList(c *call, in *wire.SetGroupNodeListIn, _ *wire.SetGroupNodeListOut) error {
	ids, err := splitNodeList(in.NodeList)
	if err != nil {
		return err
	}
	return c.session.SetPreferredOwners(c.object(0), ids)
}

// splitNodeList decodes a list of NUL-terminated UTF-16 strings.
func splitNodeList(units []uint16) ([]string, error) {
	if len(units) <= 1 {
		return nil, nil
	}
	if units[len(units)-1] != 0 {
		return nil, win32.ErrInvalidParameter
	}
	var ids []string
	for {
		end := slices.Index(units, 0)
		if end <= 0 {
			return ids, nil
		}
		ids = append(ids, string(utf16.Decode(units[:end])))
		units = units[end+1:]
	}
}
