package httpapi

import (
	"net/http"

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
	http.StatusTooManyRequests:       "too many event streams are open: close one",
	http.StatusInternalServerError:   "the node has met an internal error: read its log",
	http.StatusGatewayTimeout:        "the outcome is unknown: read the object before you repeat the request",
}

// nextSteps replaces clusctl's advice for the codes whose next step is a request to the API.
var nextSteps = map[win32.Status]string{ //nolint:exhaustive // clusctl's advice fits the others
	win32.ErrInvalidParameter:            "the message names the cause; the path properties of an object lists types and ranges",
	win32.ErrInvalidData:                 "the path properties of an object lists the types of its values",
	win32.ErrNotSupported:                seeReference,
	win32.ErrClusterInvalidRequest:       seeReference,
	win32.ErrDirNotEmpty:                 "delete its resources first, or add ?force=true to stop and delete them with the group",
	win32.ErrInvalidState:                "read its state, and wait if that is pending",
	win32.ErrClusterRestypeNotSupported:  "choose a node that has the type",
	win32.ErrGroupNotFound:               "GET " + prefix + "/groups lists them",
	win32.ErrResourceNotFound:            "GET " + prefix + "/resources lists them",
	win32.ErrClusterNodeNotFound:         "GET " + prefix + "/nodes lists them",
	win32.ErrClusterNetworkNotFound:      "GET " + prefix + "/networks lists them",
	win32.ErrClusterNetinterfaceNotFound: "GET " + prefix + "/interfaces lists them",
	win32.ErrClusterResourceTypeNotFound: "GET " + prefix + "/resource-types lists them",
	win32.ErrFileNotFound:                "check the name",
}
