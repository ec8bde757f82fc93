// Package witness tests two real nodes with each kind of witness on storage: a directory, Samba, a
// loop device, Azurite and SeaweedFS. It needs root.
//
// In the system tier, an administrator sets each type of witness, and the directory and the disk
// meet every single fault. In the long tier each kind meets every single fault, and a fixed share of
// the pairs of faults and of the cold starts. The shares add up to all cases. With SOAK=1 each kind
// meets all of them.
package witness
