package mscluster

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"clusd/clusdb/schema"
	"clusd/internal/api/disks"
	"clusd/opnums/admin"
)

const availableDiskClass = "MSCluster_AvailableDisk"

// diskSource is a kind of disk: those of resources, or those that could become one. The rows of a
// disk and of its partitions have the *disks.Disk as their data.
type diskSource uint8

const (
	clusterDisks diskSource = iota
	availableDisks
)

func diskTables() []*table {
	add := changes(addDisk)
	return []*table{
		{
			name: "MSCluster_Disk", list: clusterDisks.list,
			columns: []column{diskColumn(), columns("UniqueId", func(_ *call, r row) (values, error) { return values{diskOf(r).Serial}, nil })},
		},
		{name: "MSCluster_DiskPartition", list: clusterDisks.partitions, columns: []column{partitionColumn()}},
		{
			name: availableDiskClass, list: availableDisks.list,
			columns: []column{diskColumn(), columns("ConnectedNodes", func(_ *call, r row) (values, error) { return values{diskOf(r).Nodes}, nil })},
			methods: map[string]method{"AddToCluster": add, "CreateStorageResource": add},
		},
		{name: "MSCluster_AvailableDiskPartition", list: availableDisks.partitions, columns: []column{partitionColumn()}},
		ofCluster("MSCluster_ClusterToAvailableDisk", availableDiskClass),
		link("MSCluster_AvailableDiskToPartition", toPartitions, toDisk),
		link("MSCluster_DiskToDiskPartition", toPartitions, toDisk),
		link("MSCluster_ResourceToDisk", resourceDisks, toResource),
		link("MSCluster_ResourceToDiskPartition", func(c *call, resource row) ([]row, error) {
			rows, err := resourceDisks(c, resource)
			return partitionRows(rows...), err
		}, toResource),
	}
}

// list returns the disks. It omits a resource whose owner cannot describe its disk.
func (s diskSource) list(c *call) (rows []row, _ error) {
	read := (*admin.Session).ClusterDisks
	if s == availableDisks {
		read = (*admin.Session).AvailableDisks
	}
	list, err := probe(c, s, read)
	for i := range list {
		if list[i].Problem == "" {
			rows = append(rows, diskRow(&list[i]))
		}
	}
	return rows, err
}

func (s diskSource) partitions(c *call) ([]row, error) {
	rows, err := s.list(c)
	return partitionRows(rows...), err
}

func diskRow(d *disks.Disk) row { return row{keys: []string{d.ID.String()}, data: d} }

func diskOf(r row) *disks.Disk { return r.data.(*disks.Disk) }

func partitionRows(of ...row) (rows []row) {
	for _, disk := range of {
		for _, v := range diskOf(disk).Volumes {
			rows = append(rows, row{keys: []string{v.Path}, data: disk.data})
		}
	}
	return rows
}

func toPartitions(_ *call, disk row) ([]row, error) { return partitionRows(disk), nil }

func toDisk(_ *call, partition row) ([]row, error) { return []row{diskRow(diskOf(partition))}, nil }

// toResource leads from a disk or partition to its resource, which may have been deleted since.
func toResource(c *call, r row) ([]row, error) {
	return c.lookup(c.model.table(resourceClass), "Name", diskOf(r).Resource)
}

func resourceDisks(c *call, resource row) ([]row, error) {
	if resource.Class != schema.ClassResource || !strings.EqualFold(resource.Type, admin.TypePhysicalDisk) {
		return nil, nil
	}
	rows, err := clusterDisks.list(c)
	return slices.DeleteFunc(rows, func(r row) bool { return diskOf(r).Resource != resource.Name }), err
}

func diskColumn() column {
	return columns("Name Number Size Signature GptGuid ScsiPort ScsiBus ScsiTargetID ScsiLUN", func(_ *call, r row) (values, error) {
		d := diskOf(r)
		out := values{cmp.Or(d.Link, d.Device), d.Number, d.Size, d.ID.Signature, d.ID.GUID, nil, nil, nil, nil}
		if len(d.SCSIAddress) == 4 {
			for i, b := range d.SCSIAddress {
				out[5+i] = b
			}
		}
		return out, nil
	})
}

func partitionColumn() column {
	return columns("Name VolumeLabel FileSystem VolumeGuid Flags SerialNumber MaximumComponentLength "+
		"PartitionNumber TotalSize FreeSpace MountPoints", func(_ *call, r row) (values, error) {
		volumes := diskOf(r).Volumes
		v := volumes[slices.IndexFunc(volumes, func(v disks.Volume) bool { return v.Path == r.keys[0] })]
		megabytes := func(bytes uint64) uint64 { return min(bytes>>20, 1<<32-1) }
		return values{
			v.Path, v.Label, v.FileSystem, v.GUID, v.Flags, v.SerialNumber, v.MaxNameLength,
			v.Partition, megabytes(v.Size), megabytes(v.Free),
			[]string{v.Path},
		}, nil
	})
}

func addDisk(m *invocation) error {
	_, name, err := m.AddDisk(disks.AddRequest{Disk: m.self.keys[0], Name: arg[string](m, "ResourceName")})
	created := m.model.table(resourceClass).adopt(objectRows(admin.Named{Name: name}))[0]
	return errors.Join(err, m.out.Set("Path", created.path().String()))
}
