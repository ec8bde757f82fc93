package opnums

import (
	"slices"
	"unicode/utf16"

	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// addResourceDependency is ApiAddResourceDependency ([MS-CMRP] 3.1.4.2.20).
func addResourceDependency(c *call, _ *wire.AddResourceDependencyIn, _ *wire.AddResourceDependencyOut) error {
	return c.session.AddDependency(c.object(0), c.object(1))
}

// removeResourceDependency is ApiRemoveResourceDependency ([MS-CMRP] 3.1.4.2.21).
func removeResourceDependency(c *call, _ *wire.RemoveResourceDependencyIn, _ *wire.RemoveResourceDependencyOut) error {
	return c.session.RemoveDependency(c.object(0), c.object(1))
}

// canResourceBeDependent is ApiCanResourceBeDependent ([MS-CMRP] 3.1.4.2.22). Unlike in ApiAddResourceDependency, two
// resources that are online are refused: the text says so.
func canResourceBeDependent(c *call, _ *wire.CanResourceBeDependentIn, _ *wire.CanResourceBeDependentOut) error {
	return c.session.CheckDependency(c.object(0), c.object(1))
}

// setResourceDependencyExpression is ApiSetResourceDependencyExpression ([MS-CMRP] 3.1.4.2.109). The expression replaces
// what was there; so a resource that is in both is no dependency that "already exists". What the text demands of an online resource, that one of
// all in the expression is online, is meant for one set: each needs its own.
func setResourceDependencyExpression(c *call, in *wire.SetResourceDependencyExpressionIn, _ *wire.SetResourceDependencyExpressionOut) error {
	return c.session.SetDependencies(c.object(0), in.DependencyExpression)
}

// getResourceDependencyExpression is ApiGetResourceDependencyExpression ([MS-CMRP] 3.1.4.2.110). It has ids, which
// stay right when a resource is renamed.
func getResourceDependencyExpression(c *call, _ *wire.GetResourceDependencyExpressionIn, out *wire.GetResourceDependencyExpressionOut) (err error) {
	out.DependencyExpression, err = c.session.Dependencies(c.object(0))
	return err
}

// getResourceNetworkName is ApiGetResourceNetworkName ([MS-CMRP] 3.1.4.2.111). The chain begins with the
// resource itself.
func getResourceNetworkName(c *call, _ *wire.GetResourceNetworkNameIn, out *wire.GetResourceNetworkNameOut) (err error) {
	out.Name, err = c.session.NetworkName(c.object(0))
	return err
}

// addResourceNode is ApiAddResourceNode ([MS-CMRP] 3.1.4.2.24).
func addResourceNode(c *call, _ *wire.AddResourceNodeIn, _ *wire.AddResourceNodeOut) error {
	return c.session.AddPossibleOwner(c.object(0), c.object(1))
}

// removeResourceNode is ApiRemoveResourceNode ([MS-CMRP] 3.1.4.2.25).
func removeResourceNode(c *call, _ *wire.RemoveResourceNodeIn, _ *wire.RemoveResourceNodeOut) error {
	return c.session.RemovePossibleOwner(c.object(0), c.object(1))
}

// setGroupNodeList is ApiSetGroupNodeList ([MS-CMRP] 3.1.4.2.55). The other nodes, which a server should append, are not: clients write back
// what they were shown, and a group with failback would leave its node for one that nobody has chosen.
func setGroupNodeList(c *call, in *wire.SetGroupNodeListIn, _ *wire.SetGroupNodeListOut) error {
	ids, err := splitNodeList(in.NodeList)
	if err != nil {
		return err
	}
	return c.session.SetPreferredOwners(c.object(0), ids)
}

// splitNodeList reads a list of strings in UTF-16.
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
