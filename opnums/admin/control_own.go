package admin

import (
	"encoding/binary"
	"errors"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/engine"
	"clusd/internal/api/control"
	"clusd/internal/api/disks"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

// ownControls returns the codes that are specific to a class. Where the specification prints an
// irregular value for a code, both that and the regular value are listed.
func ownControls(class schema.Class) []controlRow {
	name := stringOutput(func(x *controlOp) (string, error) { return x.name, nil })
	nothing := dwordOutput(func(*controlOp) (uint32, error) { return 0, nil })
	switch class {
	case schema.ClassResource:
		return resourceControls(name)
	case schema.ClassResourceType:
		return restypeControls()
	case schema.ClassGroup:
		return []controlRow{
			{code: 0x03000005, name: "GROUP_GET_CHARACTERISTICS", run: nothing},
			{code: 0x03000009, name: "GROUP_GET_FLAGS", run: dwordOutput(flags)},
			{code: 0x03000029, name: "GROUP_GET_NAME", run: name},
			{code: 0x0300228d, name: "GROUP_CHECK_FOR_STABLE_ONLINE_OR_TERMINAL_FAILED", run: dwordOutput(stability)},
			{code: 0x03002d5d, name: "GROUP_GET_STATE_CHANGE_TIME", run: none, then: stateChangeTime},
			// In clusapi.h these two have the object byte of group sets.
			{code: 0x08002d7d, name: "GROUP_GET_PROVIDER_GROUPS", run: listNames(schema.ClassGroup, providers)},
			{code: 0x08002d81, name: "GROUP_GET_PROVIDER_GROUPSETS", run: listNames(schema.ClassGroupSet, providerSet)},
			{code: 0x03402d86, name: "GROUP_SET_CCF_FROM_MASTER", run: setTwoProperties},
		}
	case schema.ClassNode:
		return []controlRow{
			{code: 0x04000005, name: "NODE_GET_CHARACTERISTICS", run: nothing},
			{code: 0x04000009, name: "NODE_GET_FLAGS", run: dwordOutput(flags)},
			{code: 0x04000029, name: "NODE_GET_NAME", run: name},
			{code: 0x04000041, name: "NODE_GET_CLUSTER_SERVICE_ACCOUNT_NAME", run: stringOutput(func(*controlOp) (string, error) { return "LocalSystem", nil })},
			request(failover.RequestClearQuarantine, nil).at(control.ClearQuarantine, ""),
			request(failover.RequestCancelDrain, nil).at(control.CancelDrain, ""),
			{code: control.ForceEvict, run: none, then: func(x *controlOp) ([]byte, error) { return nil, x.ForceEvictNode(x.target) }},
		}
	case schema.ClassNetwork:
		return []controlRow{
			{code: 0x05000005, name: "NETWORK_GET_CHARACTERISTICS", run: nothing},
			{code: 0x05000009, name: "NETWORK_GET_FLAGS", run: dwordOutput(flags)},
			{code: 0x05000029, name: "NETWORK_GET_NAME", run: name},
		}
	case schema.ClassNetInterface:
		return []controlRow{
			{code: 0x06000005, name: "NETINTERFACE_GET_CHARACTERISTICS", run: nothing},
			{code: 0x06000009, name: "NETINTERFACE_GET_FLAGS", run: dwordOutput(flags)},
			{code: 0x06000029, name: "NETINTERFACE_GET_NAME", run: name},
			{code: 0x06000031, name: "NETINTERFACE_GET_NODE", run: stringOutput(referencedName(schema.ValNode, schema.ClassNode))},
			{code: 0x06000035, name: "NETINTERFACE_GET_NETWORK", run: stringOutput(referencedName(schema.ValNetwork, schema.ClassNetwork))},
		}
	case schema.ClassGroupSet:
		return []controlRow{
			{code: 0x08002d71, name: "GROUPSET_GET_GROUPS", run: listNames(schema.ClassGroup, memberIDs)},
			{code: 0x08002d75, name: "GROUPSET_GET_PROVIDER_GROUPS", run: providerGroups},
			{code: 0x08002d79, name: "GROUPSET_GET_PROVIDER_GROUPSETS", run: listNames(schema.ClassGroupSet, providers)},
		}
	case schema.ClassAffinityRule:
		return nil
	}
	return clusterControls()
}

func resourceControls(name func(*controlOp) ([]byte, error)) []controlRow {
	return []controlRow{
		{code: 0x01000005, name: "RESOURCE_GET_CHARACTERISTICS", run: dwordOutput(characteristics), emptyBuffer: true},
		{code: 0x01000009, name: "RESOURCE_GET_FLAGS", run: dwordOutput(flags), emptyBuffer: true},
		{code: 0x0100000d, name: "RESOURCE_GET_CLASS_INFO", run: classInfo, emptyBuffer: true},
		{code: 0x01000011, name: "RESOURCE_GET_REQUIRED_DEPENDENCIES", run: requiredDependencies},
		{code: 0x01000029, name: "RESOURCE_GET_NAME", run: name},
		{code: 0x0100002d, name: "RESOURCE_GET_RESOURCE_TYPE", run: stringOutput(func(x *controlOp) (string, error) { return x.kind, nil })},
		{code: 0x010000a9, name: "RESOURCE_GET_REGISTRY_CHECKPOINTS", run: checkpoints(schema.KeyRegSync)},
		{code: 0x010000b5, name: "RESOURCE_GET_CRYPTO_CHECKPOINTS", run: checkpoints(schema.KeyCryptoSync)},
		addCheckpoint(schema.KeyRegSync).at(0x014000a2, "RESOURCE_ADD_REGISTRY_CHECKPOINT"),
		{code: 0x014000a6, name: "RESOURCE_DELETE_REGISTRY_CHECKPOINT", run: deleteCheckpoint(schema.KeyRegSync)},
		addCheckpoint(schema.KeyCryptoSync).at(0x014000ae, "RESOURCE_ADD_CRYPTO_CHECKPOINT"),
		{code: 0x014000b2, name: "RESOURCE_DELETE_CRYPTO_CHECKPOINT", run: deleteCheckpoint(schema.KeyCryptoSync)},
		addCheckpoint(schema.KeyRegSync).at(0x014000be, "RESOURCE_ADD_REGISTRY_CHECKPOINT_64BIT"), // 32-bit and 64-bit share one registry
		addCheckpoint(schema.KeyRegSync).at(0x014000c2, "RESOURCE_ADD_REGISTRY_CHECKPOINT_32BIT"),
		{code: control.ExplainCheckpoint, run: none, then: checkpointObjection},
		upgradeDLL(),
		readOutput(),
		{code: 0x01000169, name: "RESOURCE_GET_NETWORK_NAME", run: stringOutput(networkName)},
		{code: 0x01000175, name: "RESOURCE_GET_DNS_NAME", run: stringOutput(dnsName)},
		{code: 0x010001e1, name: "RESOURCE_QUERY_MAINTENANCE_MODE", run: queryMaintenance},
		{code: 0x01002d5d, name: "RESOURCE_GET_STATE_CHANGE_TIME", run: none, then: stateChangeTime},
		{code: 0x01001fad, name: "RESOURCE_GET_RELATED_RESOURCE_NAMES", run: relatedResources},
		{code: 0x01002de1, name: "RESOURCE_GET_NODES_IN_FD", run: nodesInDomain, exactBuffer: true},
		diskMaintenance().at(0x014001e6, "RESOURCE_SET_MAINTENANCE_MODE"),
		request(failover.RequestSetLocked, setLocked).at(control.SetLocked, ""),
		// Only Windows Server 2008 R2 has these codes for migration. Vendors that number their
		// codes from 1 use the same values.
		handledByType(foreignType).at(0x01600004, "RESOURCE_VM_START_MIGRATION"),
		handledByType(foreignType).at(0x01600008, "RESOURCE_VM_CANCEL_MIGRATION"),

		registerName().at(0x01000172, "RESOURCE_NETNAME_REGISTER_DNS_RECORDS"),
		handledByType(networkType).at(0x014001be, "RESOURCE_IPADDRESS_RENEW_LEASE"),
		releaseLease().at(0x014001c2, "RESOURCE_IPADDRESS_RELEASE_LEASE"),
		describedDisk().at(getDiskInfo, "RESOURCE_STORAGE_GET_DISK_INFO"),
		validPath().at(0x01000199, "RESOURCE_STORAGE_IS_PATH_VALID"),
		handledByType(storageType).at(0x010001a1, "RESOURCE_STORAGE_GET_DISK_NUMBER_INFO"),
		describedDisk().at(getDiskInfoEx, "RESOURCE_STORAGE_GET_DISK_INFO_EX"),
		describedDisk().at(0x010001f9, "RESOURCE_STORAGE_GET_DISK_INFO_EX2"),
		handledByType(storageType).at(0x01000211, "RESOURCE_STORAGE_GET_MOUNTPOINTS"),
		handledByType(storageType).at(0x01000219, "RESOURCE_STORAGE_GET_DIRTY"),
		handledByType(poolType).at(disks.GetPoolDrives, "RESOURCE_POOL_GET_DRIVE_INFO"),
	}
}

func restypeControls() []controlRow {
	return []controlRow{
		{code: 0x02000005, name: "RESOURCE_TYPE_GET_CHARACTERISTICS", run: dwordOutput(characteristics), emptyBuffer: true},
		{code: 0x02000009, name: "RESOURCE_TYPE_GET_FLAGS", run: dwordOutput(flags)},
		{code: 0x0200000d, name: "RESOURCE_TYPE_GET_CLASS_INFO", run: classInfo, emptyBuffer: true},
		{code: 0x02000011, name: "RESOURCE_TYPE_GET_REQUIRED_DEPENDENCIES", run: requiredDependencies},
		{code: 0x02000015, name: "RESOURCE_TYPE_GET_ARB_TIMEOUT", run: dwordOutput(arbitrationTimeout)},
		{code: 0x02000069, name: "RESOURCE_TYPE_GET_COMMON_RESOURCE_PROPERTY_FMTS", run: resourceFormats(property.Common)},
		{code: 0x02000091, name: "RESOURCE_TYPE_GET_PRIVATE_RESOURCE_PROPERTY_FMTS", run: resourceFormats(property.Private)},
		{code: 0x020001ed, name: "RESOURCE_TYPE_STORAGE_GET_DRIVELETTERS", run: ofStorage(dwordOutput(func(*controlOp) (uint32, error) { return freeLetters, nil }))},
		{code: 0x02000201, name: "RESOURCE_TYPE_STORAGE_REMAP_DRIVELETTER", run: refuse(win32.ErrInvalidFunction), all: true}, // disks have no drive letters
		{code: 0x0240020e, name: "RESOURCE_TYPE_STORAGE_RELEASE_OWNERSHIP", run: ofStorage(releaseOwnership)},
		{code: 0x02000229, name: "RESOURCE_TYPE_STORAGE_IS_CSV_FILE", run: refuse(win32.ErrClusterNotSharedVolume)},
		{code: 0x01000229, name: "RESOURCE_TYPE_STORAGE_IS_CSV_FILE", run: refuse(win32.ErrClusterNotSharedVolume)},
		{code: 0x02000235, name: "RESOURCE_TYPE_NETNAME_VALIDATE_NETNAME", run: validateNetworkName},
		validated(validatedType).at(0x02000231, "RESOURCE_TYPE_VALIDATE_PATH"),
		validated(genericAppType).at(0x02000239, "RESOURCE_TYPE_GEN_APP_VALIDATE_DIRECTORY"),
	}
}

// characteristics implements {RESOURCE,RESOURCE_TYPE}_GET_CHARACTERISTICS.
func characteristics(x *controlOp) (uint32, error) {
	const ofVersion2 = 0x7 // [MS-CMRP] 2.2.2.4
	all := x.types.of(x.typeName()).Characteristics
	if x.opts.Version2 {
		return all & ofVersion2, nil
	}
	return all, nil
}

// typeName returns the name of the resource type, or of the resource's type.
func (x *controlOp) typeName() string {
	if x.class == schema.ClassResourceType {
		return x.id
	}
	return x.kind
}

// flags implements GET_FLAGS.
func flags(x *controlOp) (uint32, error) { return x.tx.DWord(x.key, schema.ValFlags, 0) }

// classInfo implements {RESOURCE,RESOURCE_TYPE}_GET_CLASS_INFO: a CLUS_RESOURCE_CLASS_INFO
// ([MS-CMRP] 2.2.3.7).
func classInfo(x *controlOp) ([]byte, error) {
	t := x.types.of(x.typeName())
	if x.opts.Version2 && networkType(t) { // version 2 lacks this class ([MS-CMRP] 3.1.4.3.1.4)
		return classBytes(0, 0), nil
	}
	return classBytes(t.Class, t.Subclass), nil
}

func classBytes(class, subclass uint32) []byte {
	return binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32(nil, class), subclass)
}

// requiredDependencies implements {RESOURCE,RESOURCE_TYPE}_GET_REQUIRED_DEPENDENCIES.
func requiredDependencies(x *controlOp) ([]byte, error) {
	const anySubclass = 0
	needs := x.types.of(x.typeName()).needs
	var list []proplist.Value
	for _, class := range needs.classes {
		if x.opts.Version2 && class == classNetwork { // see classInfo
			list = append(list, proplist.Value{Syntax: proplist.SyntaxName, Data: registry.EncodeSZ("IP Address")})
			continue
		}
		list = append(list, proplist.Value{Syntax: proplist.SyntaxResClass, Data: classBytes(class, anySubclass)})
	}
	for _, name := range needs.types {
		list = append(list, proplist.Value{Syntax: proplist.SyntaxName, Data: registry.EncodeSZ(name)})
	}
	return proplist.AppendValues(nil, list), nil
}

// arbitrationTimeout implements RESOURCE_TYPE_GET_ARB_TIMEOUT, in seconds.
func arbitrationTimeout(x *controlOp) (uint32, error) {
	if x.types.of(x.id).Characteristics&charQuorum == 0 {
		return 0, win32.ErrInvalidFunction
	}
	return quorumArbitrationTime(x)
}

func quorumArbitrationTime(x *controlOp) (uint32, error) {
	const byDefault = 20
	return x.tx.DWord(registry.Root, "QuorumArbitrationTimeMax", byDefault)
}

// resourceFormats implements RESOURCE_TYPE_GET_{COMMON,PRIVATE}_RESOURCE_PROPERTY_FMTS.
func resourceFormats(s property.Scope) func(*controlOp) ([]byte, error) {
	return func(x *controlOp) ([]byte, error) {
		of := x.schemas.Common("resource")
		if s == property.Private {
			of = x.privateOf(x.id)
		}
		return property.Formats(x.inVersion(schema.ClassResource, s, of.Writable())), nil
	}
}

// freeLetters is the output of RESOURCE_TYPE_STORAGE_GET_DRIVELETTERS when all letters are free.
// The lowest bit is A.
const freeLetters = 1<<26 - 1

// ofStorage restricts a resource type code to storage types.
func ofStorage(run func(*controlOp) ([]byte, error)) func(*controlOp) ([]byte, error) {
	return func(x *controlOp) ([]byte, error) {
		if !storageType(x.types.of(x.id)) {
			return nil, win32.ErrInvalidFunction
		}
		return run(x)
	}
}

// relatedResources implements RESOURCE_GET_RELATED_RESOURCE_NAMES. The list of resources to
// validate together with this one is always empty.
func relatedResources(x *controlOp) ([]byte, error) {
	state, err := x.resourceState(x.tx, x.entry)
	if err == nil && state != failover.ResourceOnline {
		err = win32.ErrResourceNotOnline
	}
	return registry.EncodeMultiSZ(nil), err
}

// setTwoProperties implements GROUP_SET_CCF_FROM_MASTER, which sets exactly two common properties.
func setTwoProperties(x *controlOp) ([]byte, error) {
	list, err := proplist.Parse(x.in)
	if err == nil && len(list) != 2 {
		err = win32.ErrInvalidParameter
	}
	if err != nil {
		return nil, err
	}
	return setProperties(property.Common)(x)
}

// validHost reports whether name is a valid host name: one DNS label, in any alphabet.
func validHost(name string) bool {
	return name != "" && !strings.ContainsAny(name, " .,~:!@#$%^&'(){}_\"/\\[]|;<>+=?*\t\r\n\x00") &&
		!strings.HasPrefix(name, "-") && !strings.HasSuffix(name, "-")
}

// stability implements GROUP_CHECK_FOR_STABLE_ONLINE_OR_TERMINAL_FAILED. The specification
// misprints the number of ERROR_IO_PENDING as that of ERROR_RESMON_ONLINE_FAILED.
func stability(x *controlOp) (uint32, error) {
	const onlineFailed = 0x139a
	live, err := x.liveGroup(x.tx, x.entry)
	switch live.State {
	case failover.GroupOnline, failover.GroupPartialOnline:
		return 0, err
	case failover.GroupPending:
		return uint32(win32.ErrIOPending), err
	}
	return onlineFailed, err
}

// listNames implements a code whose output is the names of the objects whose IDs the function of
// returns.
func listNames(class schema.Class, of func(*registry.Tx, *entry) ([]string, error)) func(*controlOp) ([]byte, error) {
	return func(x *controlOp) ([]byte, error) {
		ids, err := of(x.tx, x.entry)
		if err != nil {
			return nil, err
		}
		cat, err := x.catalog(x.tx, class)
		if err != nil {
			return nil, err
		}
		var list []string
		for _, id := range ids {
			if o, ok := cat.id(id); ok {
				list = append(list, o.name)
			}
		}
		return registry.EncodeMultiSZ(list), nil
	}
}

// providerGroups implements GROUPSET_GET_PROVIDER_GROUPS. A set depends only on other sets, so its
// provider groups are their members.
func providerGroups(x *controlOp) ([]byte, error) {
	sets, err := x.catalog(x.tx, schema.ClassGroupSet)
	if err != nil {
		return nil, err
	}
	return listNames(schema.ClassGroup, func(tx *registry.Tx, set *entry) (groups []string, failed error) {
		ids, failed := providers(tx, set)
		for _, id := range ids {
			if provider, ok := sets.id(id); ok {
				groups = append(groups, provider.members...)
			}
		}
		return groups, failed
	})(x)
}

// referencedName returns a function that looks up the name of the object whose ID is stored in a
// value.
func referencedName(value string, class schema.Class) func(*controlOp) (string, error) {
	return func(x *controlOp) (string, error) { return x.referencedName(x.tx, x.entry, value, class) }
}

// networkName implements RESOURCE_GET_NETWORK_NAME.
func networkName(x *controlOp) (string, error) {
	if !netNameType(x.types.of(x.kind)) {
		return "", win32.ErrInvalidFunction
	}
	return x.shortName(x.tx, x.entry)
}

// dnsName implements RESOURCE_GET_DNS_NAME.
func dnsName(x *controlOp) (string, error) {
	if !netNameType(x.types.of(x.kind)) {
		return "", win32.ErrInvalidFunction
	}
	label, errLabel := x.hostLabel(x.tx, x.entry)
	suffix, err := shownSuffix(x.Session, x.tx, x.entry)
	return withSuffix(label, suffix), errors.Join(errLabel, err)
}

// netName returns a private value of a Network Name resource, falling back to that of its type.
func (*Cluster) netName(tx *registry.Tx, r *entry, value string) (string, error) {
	for _, object := range []string{schema.KeyResources + `\` + r.id, schema.KeyResourceTypes + `\` + r.kind} {
		key, err := tx.OpenKey(registry.Root, object+`\`+schema.KeyParameters)
		var name string
		if err == nil {
			name, err = tx.String(key, value)
		}
		if err != nil && !errors.Is(err, registry.ErrNotFound) || name != "" {
			return name, err
		}
	}
	return "", nil
}

// shortName returns the NetBIOS name of a Network Name resource. If only the DNS name is set, it is
// derived from that.
func (c *Cluster) shortName(tx *registry.Tx, r *entry) (string, error) {
	name, err := c.netName(tx, r, schema.ValName)
	if err != nil || name != "" {
		return name, err
	}
	name, err = c.netName(tx, r, schema.ValDNSName)
	return engine.NetBIOSName(name), err
}

// hostLabel returns the first label of the DNS name of a Network Name resource.
func (c *Cluster) hostLabel(tx *registry.Tx, r *entry) (string, error) {
	name, err := c.netName(tx, r, schema.ValDNSName)
	if err != nil || name != "" {
		return name, err
	}
	return c.netName(tx, r, schema.ValName)
}

// fullName returns the name under which a Network Name resource is registered in DNS.
func (c *Cluster) fullName(tx *registry.Tx, r *entry) (string, error) {
	label, errLabel := c.hostLabel(tx, r)
	suffix, err := c.configuredSuffix(tx, r)
	return withSuffix(label, suffix), errors.Join(errLabel, err)
}
