package httpapi

import (
	"net/http"
	"net/url"
	"strings"

	"clusd/internal/api/reason"

	"clusd/opnums/win32"
)

const seeReference = "see " + prefix + "/openapi.yaml"

// ownExplanations holds the explanations of the errors that the API finds itself, by status. The
// meaning of their Win32 code would be too general.
var ownExplanations = map[int]string{
	http.StatusBadRequest:            "the request is not valid: " + seeReference,
	http.StatusUnauthorized:          "the request needs a valid logon",
	http.StatusForbidden:             "a page of another site may have sent the request: " + seeReference,
	http.StatusNotFound:              "the API has no such path: " + seeReference,
	http.StatusMethodNotAllowed:      "the path does not have this method: " + seeReference,
	http.StatusConflict:              "the cluster is busy: try again later",
	http.StatusPreconditionFailed:    "the request was not carried out: read the object again, and decide whether to repeat the request with the new ETag",
	http.StatusRequestEntityTooLarge: "the request is too large: send less at once",
	http.StatusUnsupportedMediaType:  "the body must be JSON: " + seeReference,
	http.StatusTooManyRequests:       "too many requests are open: end one, or try again later",
	http.StatusInternalServerError:   "the node has met an internal error: read its log",
	http.StatusGatewayTimeout:        "the outcome is unknown: read the object before you repeat the request",
}

// nextSteps holds the advice for the codes that come without a reason.
var nextSteps = map[win32.Status]string{ //nolint:exhaustive // the others come with a reason, or not through the API
	win32.ErrInvalidParameter:            "the path properties of an object lists types and ranges",
	win32.ErrInvalidData:                 "the path properties of an object lists the types of its values",
	win32.ErrInvalidState:                "read its state, and wait if that is pending",
	win32.ErrGroupNotFound:               "GET " + prefix + "/groups lists them",
	win32.ErrResourceNotFound:            "GET " + prefix + "/resources lists them",
	win32.ErrClusterNodeNotFound:         "GET " + prefix + "/nodes lists them",
	win32.ErrClusterNetworkNotFound:      "GET " + prefix + "/networks lists them",
	win32.ErrClusterNetinterfaceNotFound: "GET " + prefix + "/interfaces lists them",
	win32.ErrClusterResourceTypeNotFound: "GET " + prefix + "/resource-types lists them",
	win32.ErrFileNotFound:                "check the name",
	win32.ErrBusy:                        "try again",
	win32.ErrDiskFull:                    "free disk space on the nodes",
	win32.ErrClusterIncompatibleVersions: "upgrade the older nodes",
	win32.ErrClusterNodeShuttingDown:     "try another node",
	win32.ErrClusterNodeNotReady:         "try another node, and start the others if most are down",
}

// requests holds the request for each action that the API offers. OBJECT is the object's path, and
// NAME is its name.
var requests = map[reason.Action]string{ //nolint:exhaustive // only a command can start a node
	reason.Online:       "POST OBJECT/online",
	reason.Offline:      "POST OBJECT/offline",
	reason.Move:         "POST OBJECT/move",
	reason.Why:          "GET OBJECT/why",
	reason.Unlock:       `PATCH OBJECT/properties with {"common":{"LockedFromMoving":0}}`,
	reason.DeleteAll:    "DELETE OBJECT?force=true",
	reason.Dependencies: "PATCH OBJECT with the field dependencies",
	reason.Owners:       "PATCH OBJECT with the field possibleOwners",
	reason.Properties:   "GET OBJECT/properties lists types and ranges",
	reason.Resume:       "POST OBJECT/resume",
	reason.Timing:       "GET OBJECT/timing lists the profiles",
	reason.CancelDrain:  "POST OBJECT/cancel-drain",
	reason.Grant:        "PUT " + prefix + `/access/NAME with {"access":"all"}`,
	reason.Witness:      "PUT " + prefix + "/quorum/witness",
}

// requestFor words a step as a request, or as a command if the API lacks the operation.
func requestFor(step reason.Step) string {
	request, offered := requests[step.Action]
	if !offered {
		return step.Command()
	}
	path := "/" + step.Class + "s/" + url.PathEscape(step.Name)
	switch step.Class {
	case "cluster":
		path = "/cluster"
	case "type":
		path = "/resource-types/" + url.PathEscape(step.Name)
	}
	return strings.NewReplacer("OBJECT", prefix+path, "NAME", url.PathEscape(step.Name)).Replace(request)
}
