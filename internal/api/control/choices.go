package control

// ListChoices asks a resource type what one node offers to a new resource. Generic Service lists
// units, Virtual Machine lists guests, and Physical Disk lists blank disks.
const ListChoices = 0x02000f41
