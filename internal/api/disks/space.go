package disks

// SpaceTrouble is the subject under which a resource reports that its volume is full.
const SpaceTrouble = "space"
