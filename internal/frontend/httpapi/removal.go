package httpapi

import (
	"fmt"
	"strings"

	"clusd/internal/api/health"
	"clusd/internal/api/removal"
	"clusd/opnums/admin"
)

func removalRoutes() []route {
	return []route{
		cloneItem.changes("DELETE /postgresql/{id}", "deleteDatabase", removes(removal.Database)).waiting(),
		cloneItem.changes("DELETE /replicated-disks/{id}", "deleteReplicatedDisk", deleteReplicatedDisk).waiting(),
		changes("DELETE /fileservers/{id}", "deleteFileServer", removes(removal.FileServer)).rehearsable().waiting(),
	}
}

func deleteReplicatedDisk(c *call) (any, error) {
	if _, err := c.FindClone(c.pathName()); err != nil { // a Physical Disk may have the name
		return nil, err
	}
	return removes(removal.Disk)(c)
}

// removes returns a handler that stops and deletes what the path names.
func removes(kind removal.Kind) handler {
	return func(c *call) (any, error) {
		request := removal.Request{Kind: kind, Name: c.pathName()}
		plan, err := c.Remove(request)
		if err != nil || plan.Running == nil {
			return plan, err
		}
		request.Only = plan.Resources
		if err = c.alwaysWait(); err != nil {
			return nil, err
		}
		_, err = c.awaitSteps("it goes on stopping, but is not deleted: repeat the request", func() (_ admin.Progress, failed error) {
			if plan, failed = c.Remove(request); failed != nil || plan.Running == nil {
				return admin.Progress{Result: health.Reached}, failed
			}
			return admin.Progress{
				Result: health.Pending, Subject: fmt.Sprintf("%s %q", kind, plan.Name), State: "stopping", Cause: strings.Join(plan.Running, ", "),
			}, nil
		})
		return plan, err
	}
}
