package forecast

// IDPrefix begins the ID of every dry run, which is a UUID. A ClusAPI request that has the ID as its
// object UUID acts on the dry run's copy of the cluster. The prefix lets a server refuse the requests
// of a dry run that has ended.
const IDPrefix = 0xd12e12a9

// DryRun names a dry run over ClusAPI.
type DryRun struct {
	ID string `json:"dryRun"`
}
