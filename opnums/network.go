package opnums

import (
	"strings"

	"clusd/clusdb/schema"
	"clusd/opnums/wire"
)

// netifaceOps returns the methods for network interfaces.
func netifaceOps() []op {
	return []op{
		do(92, "OpenNetInterface", openAll, openNetInterface),
		do(93, "CloseNetInterface", release, closeHandle[wire.CloseNetInterfaceIn, wire.CloseNetInterfaceOut]),
		do(94, "GetNetInterfaceState", read, getNetInterfaceState),
		do(95, "GetNetInterface", read, getNetInterface),
		do(96, "GetNetInterfaceId", read, getNetInterfaceID),
		do(97, "NodeNetInterfaceControl", byCode, nodeNetInterfaceControl),
		do(98, "NetInterfaceControl", byCode, netInterfaceControl),
		do(122, "OpenNetInterfaceEx", open, openNetInterfaceEx),
		do(181, "CreateNetInterfaceEnum", scan, createNetInterfaceEnum),
	}
}

// openNetInterface implements ApiOpenNetInterface ([MS-CMRP] 3.1.4.2.92).
func openNetInterface(c *call, in *wire.OpenNetInterfaceIn, _ *wire.OpenNetInterfaceOut) error {
	return c.openByName(schema.ClassNetInterface, in.NetInterfaceName)
}

// openNetInterfaceEx implements ApiOpenNetInterfaceEx ([MS-CMRP] 3.1.4.2.121).
func openNetInterfaceEx(c *call, in *wire.OpenNetInterfaceExIn, out *wire.OpenNetInterfaceExOut) error {
	return c.openEx(schema.ClassNetInterface, in.NetInterfaceName, in.DesiredAccess, &out.GrantedAccess)
}

// getNetInterfaceState implements ApiGetNetInterfaceState ([MS-CMRP] 3.1.4.2.94).
func getNetInterfaceState(c *call, _ *wire.GetNetInterfaceStateIn, out *wire.GetNetInterfaceStateOut) (err error) {
	out.State, err = c.session.InterfaceState(c.object(0))
	return err
}

// getNetInterface implements ApiGetNetInterface ([MS-CMRP] 3.1.4.2.95).
func getNetInterface(c *call, in *wire.GetNetInterfaceIn, out *wire.GetNetInterfaceOut) (err error) {
	out.InterfaceName, err = c.session.FindInterface(in.NodeName, in.NetworkName)
	return err
}

// getNetInterfaceID implements ApiGetNetInterfaceId ([MS-CMRP] 3.1.4.2.96).
func getNetInterfaceID(c *call, _ *wire.GetNetInterfaceIDIn, out *wire.GetNetInterfaceIDOut) error {
	return c.getID(&out.ID)
}

// createNetInterfaceEnum implements ApiCreateNetInterfaceEnum ([MS-CMRP] 3.1.4.2.163). Both names
// are optional in ClusterNetInterfaceOpenEnum, which calls it. They cannot be NULL on the wire, so
// an empty name matches all.
func createNetInterfaceEnum(c *call, in *wire.CreateNetInterfaceEnumIn, out *wire.CreateNetInterfaceEnumOut) error {
	e, err := c.session.Interfaces(in.NodeName, in.NetworkName)
	out.Enum = nameList(e)
	return err
}

// networkOps returns the methods for networks.
func networkOps() []op {
	return []op{
		do(81, "OpenNetwork", openAll, openNetwork),
		do(82, "CloseNetwork", release, closeHandle[wire.CloseNetworkIn, wire.CloseNetworkOut]),
		do(83, "GetNetworkState", read, getNetworkState),
		do(84, "SetNetworkName", change, setNetworkName),
		do(85, "CreateNetworkEnum", scan, createNetworkEnum),
		do(86, "GetNetworkId", read, getNetworkID),
		do(87, "SetNetworkPriorityOrder", free, notImplemented[wire.SetNetworkPriorityOrderIn, wire.SetNetworkPriorityOrderOut]),
		do(88, "NodeNetworkControl", byCode, nodeNetworkControl),
		do(89, "NetworkControl", byCode, networkControl),
		do(121, "OpenNetworkEx", open, openNetworkEx),
	}
}

// openNetwork implements ApiOpenNetwork ([MS-CMRP] 3.1.4.2.81).
func openNetwork(c *call, in *wire.OpenNetworkIn, _ *wire.OpenNetworkOut) error {
	return c.openByName(schema.ClassNetwork, in.NetworkName)
}

// openNetworkEx implements ApiOpenNetworkEx ([MS-CMRP] 3.1.4.2.120).
func openNetworkEx(c *call, in *wire.OpenNetworkExIn, out *wire.OpenNetworkExOut) error {
	return c.openEx(schema.ClassNetwork, in.NetworkName, in.DesiredAccess, &out.GrantedAccess)
}

// getNetworkState implements ApiGetNetworkState ([MS-CMRP] 3.1.4.2.83).
func getNetworkState(c *call, _ *wire.GetNetworkStateIn, out *wire.GetNetworkStateOut) (err error) {
	out.State, err = c.session.NetworkState(c.object(0))
	return err
}

// setNetworkName implements ApiSetNetworkName ([MS-CMRP] 3.1.4.2.84). Spaces around the name are
// removed (note 86).
func setNetworkName(c *call, in *wire.SetNetworkNameIn, _ *wire.SetNetworkNameOut) error {
	return c.session.Rename(c.object(0), strings.Trim(in.NetworkName, " "))
}

// getNetworkID implements ApiGetNetworkId ([MS-CMRP] 3.1.4.2.86).
func getNetworkID(c *call, _ *wire.GetNetworkIDIn, out *wire.GetNetworkIDOut) error {
	return c.getID(&out.ID)
}
