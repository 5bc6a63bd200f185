package zookeeper

import (
	"errors"
	"slices"
	"strconv"

	"github.com/go-zookeeper/zk"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/reach"
)

// errorCode is an error number of ZooKeeper (org.apache.zookeeper.KeeperException.Code).
type errorCode int32

const (
	codeUnimplemented  errorCode = -6
	codeBadArguments   errorCode = -8
	codeNoNode         errorCode = -101
	codeNoAuth         errorCode = -102
	codeBadVersion     errorCode = -103
	codeNodeExists     errorCode = -110
	codeNotEmpty       errorCode = -111
	codeSessionExpired errorCode = -112
	codeInvalidACL     errorCode = -114
	codeAuthFailed     errorCode = -115
	codeSessionMoved   errorCode = -118
	codeThrottled      errorCode = -127
)

var codeNames = map[errorCode]string{
	codeUnimplemented:  "the server does not know this request",
	codeBadArguments:   "the path is not valid",
	codeNoNode:         "no such node",
	codeNoAuth:         "not authorized",
	codeBadVersion:     "the version has changed",
	codeNodeExists:     "the node exists",
	codeNotEmpty:       "the node has children",
	codeSessionExpired: "the session has expired",
	codeInvalidACL:     "the access list is not valid",
	codeAuthFailed:     "authentication failed",
	codeSessionMoved:   "the session has moved to another server",
	codeThrottled:      "the server is overloaded",
}

// Error describes the code.
func (c errorCode) Error() string {
	if name, ok := codeNames[c]; ok {
		return name
	}
	return "error " + strconv.Itoa(int(c))
}

// libraryErrors are the library's errors for the codes that an operation of a multi can fail with.
var libraryErrors = map[error]errorCode{
	zk.ErrBadArguments: codeBadArguments, zk.ErrNoNode: codeNoNode, zk.ErrNoAuth: codeNoAuth,
	zk.ErrBadVersion: codeBadVersion, zk.ErrNodeExists: codeNodeExists, zk.ErrNotEmpty: codeNotEmpty,
	zk.ErrSessionExpired: codeSessionExpired, zk.ErrInvalidACL: codeInvalidACL, zk.ErrSessionMoved: codeSessionMoved,
}

// codeOf returns the code for an error of the library, or else that error.
func codeOf(err error) error {
	if code, ok := libraryErrors[err]; ok {
		return code
	}
	return err
}

// isRejection reports whether the server has replied that it did not carry out the request.
func isRejection(err error) bool {
	var code errorCode
	var rollback *rollbackError
	return errors.As(err, &code) || errors.As(err, &rollback)
}

// storeName is what errors call the store.
const storeName = "zookeeper"

// Errors of connections.
var (
	errClosed           = errors.New("the backend is closed")
	errNoReply          = errors.New("the server does not answer")
	errNoTLS            = errors.New("the server closed the connection during the TLS handshake")
	errNoHandshakeReply = errors.New("the server accepts the connection and does not answer")
	errNotZooKeeper     = errors.New("what answers there does not speak ZooKeeper's protocol")
	errHungUp           = errors.New("the server closed the connection without an answer")
	errExpired          = errors.New("the session has expired")
	errReplaced         = errors.New("the connection was replaced")
	errBusyFolder       = errors.New("the keys change faster than they can be read")
	errMissedEvent      = errors.New("a node or its access list has changed without an event")
	errNoTimeForTick    = errors.New("confirming a session renewal takes one tick, and less time was left")
	errOtherStore       = errors.New("the session is not known here, and this may not be the DCS that granted it")
	errTooLarge         = errors.New("the request is larger than ZooKeeper allows (jute.maxbuffer, 1 MiB)")
)

// errorHints map the text of an error to advice for the operator.
var errorHints = slices.Concat(reach.Hints{
	{
		codeNames[codeNoAuth],
		"other credentials own these nodes: check auth_data of the zookeeper section, and set_acls; the topmost " +
			"znode must be readable too",
	},
	{codeNames[codeAuthFailed], "ZooKeeper refused the credentials: check auth_data of the zookeeper section"},
	{
		codeNames[codeInvalidACL],
		"check set_acls of the zookeeper section: a scheme that ZooKeeper does not know, or none that fits",
	},
}, reach.Certificates("the server", "zookeeper"), reach.Hints{
	{
		"tls: handshake failure",
		"the server did not accept the client certificate: check cert and key of the zookeeper section",
	},
	{errNoTLS.Error(), "the server does not speak TLS there: use its secureClientPort, or use_ssl: false"},
	{errNotZooKeeper.Error(), hintNotZooKeeper},
	{errNoHandshakeReply.Error(), "the server hangs, or " + hintNotZooKeeper},
	{errHungUp.Error(), hintConnectionClosed},
	{"connection reset by peer", hintConnectionClosed},
	{"connection refused", "nothing listens there: is ZooKeeper running?"},
	{"no such host", "the host name cannot be resolved"},
	{errNoReply.Error(), "the server hangs, or packets to it are dropped"},
})

const (
	hintNotZooKeeper     = "something other than ZooKeeper listens there, or it requires TLS: check hosts and use_ssl"
	hintConnectionClosed = "no majority of the ensemble, too many connections (maxClientCnxns), " +
		"or the port requires TLS (use_ssl)"
)

// storeError makes the error of a request.
func storeError(op, server string, class, err error) *dcs.StoreError {
	return &dcs.StoreError{
		Store: storeName, Op: op, Server: server, Class: class, Err: err, Hint: errorHints.For(err),
	}
}
