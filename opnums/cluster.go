package opnums

import (
	"clusd/clusdb/sd"
	"clusd/opnums/admin"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// cluster is the object of an HCluster.
type cluster struct{ level admin.Level }

func (h *cluster) granted() admin.Level { return h.level }

func clusterOps() []op {
	return []op{
		do(0, "OpenCluster", openAll, openCluster),
		do(1, "CloseCluster", release, closeHandle[wire.CloseClusterIn, wire.CloseClusterOut]),
		do(2, "SetClusterName", change, setClusterName),
		do(3, "GetClusterName", read, getClusterName),
		do(4, "GetClusterVersion", free, notImplemented[wire.GetClusterVersionIn, wire.GetClusterVersionOut]),
		do(5, "GetQuorumResource", read, getQuorumResource),
		do(6, "SetQuorumResource", change, setQuorumResource),
		do(7, "CreateEnum", lists, createEnum),
		do(102, "GetClusterVersion2", read, getClusterVersion2),
		do(104, "BackupClusterDatabase", free, notImplemented[wire.BackupClusterDatabaseIn, wire.BackupClusterDatabaseOut]),
		do(105, "NodeClusterControl", byCode, nodeClusterControl),
		do(106, "ClusterControl", byCode, clusterControl),
		do(108, "SetServiceAccountPassword", free, notImplemented[wire.SetServiceAccountPasswordIn, wire.SetServiceAccountPasswordOut]),
		do(117, "OpenClusterEx", open, openClusterEx),
		do(125, "CreateEnumEx", lists, createEnumEx),
		do(185, "ClusterNativeUpdateControl", free, clusterNativeUpdateControl),
	}
}

// notImplemented handles the methods that version 3 servers refuse.
func notImplemented[In, Out any](*call, *In, *Out) error { return win32.ErrCallNotImplemented }

// clusterNativeUpdateControl implements ApiClusterNativeUpdateControl ([MS-CMRP] 3.1.4.2.167). No
// released server supports it.
func clusterNativeUpdateControl(*call, *wire.ClusterNativeUpdateControlIn, *wire.ClusterNativeUpdateControlOut) error {
	return win32.ErrNotSupported
}

// openCluster implements ApiOpenCluster ([MS-CMRP] 3.1.4.2.1).
func openCluster(c *call, _ *wire.OpenClusterIn, _ *wire.OpenClusterOut) error {
	c.open(&cluster{admin.LevelAll})
	return nil
}

// openClusterEx implements ApiOpenClusterEx ([MS-CMRP] 3.1.4.2.116).
func openClusterEx(c *call, in *wire.OpenClusterExIn, out *wire.OpenClusterExOut) error {
	granted, err := c.session.Grant(sd.Mask(in.DesiredAccess))
	if err != nil {
		return err
	}
	out.GrantedAccess = reportedAccess(granted)
	c.open(&cluster{granted})
	return nil
}

// getClusterName implements ApiGetClusterName ([MS-CMRP] 3.1.4.2.4).
func getClusterName(c *call, _ *wire.GetClusterNameIn, out *wire.GetClusterNameOut) (err error) {
	out.NodeName = c.cluster.NodeName()
	out.ClusterName, err = c.session.Name()
	return err
}

// The constant outputs of ApiGetClusterVersion2 ([MS-CMRP] notes 92 and 93, 2.2.3.3).
const (
	vendorID         = "Microsoft(R) Cluster service"
	versionInfoSize  = 20
	versionFlagMixed = 1
)

// getClusterVersion2 implements ApiGetClusterVersion2 ([MS-CMRP] 3.1.4.2.102).
func getClusterVersion2(c *call, _ *wire.GetClusterVersion2In, out *wire.GetClusterVersion2Out) error {
	operational, err := c.session.OperationalVersion()
	if err != nil {
		return err
	}
	// The operational version is both the highest and the lowest, even while the cluster has nodes
	// of a later version (notes 23 and 24).
	info := wire.OperationalVersion{Size: versionInfoSize, HighestVersion: operational.Number, LowestVersion: operational.Number}
	if operational.Mixed {
		info.Flags = versionFlagMixed
	}
	v := c.cluster.Version()
	*out = wire.GetClusterVersion2Out{
		MajorVersion: uint16(v.Major), MinorVersion: uint16(v.Minor), BuildNumber: uint16(v.Build),
		VendorID: vendorID, OperationalVersion: &info,
	}
	return nil
}

// setClusterName implements ApiSetClusterName ([MS-CMRP] 3.1.4.2.3).
func setClusterName(c *call, in *wire.SetClusterNameIn, _ *wire.SetClusterNameOut) error {
	return c.session.SetName(in.NewClusterName)
}

// getQuorumResource implements ApiGetQuorumResource ([MS-CMRP] 3.1.4.2.6).
func getQuorumResource(c *call, _ *wire.GetQuorumResourceIn, out *wire.GetQuorumResourceOut) error {
	q, err := c.session.Quorum()
	out.ResourceName, out.DeviceName, out.MaxQuorumLogSize = q.Resource, q.Path, q.LogSize
	return err
}

// setQuorumResource implements ApiSetQuorumResource ([MS-CMRP] 3.1.4.2.7).
func setQuorumResource(c *call, in *wire.SetQuorumResourceIn, _ *wire.SetQuorumResourceOut) error {
	return c.session.SetQuorum(c.object(0), in.DeviceName, in.MaxQuorumLogSize)
}
