package zookeeper

import (
	"fmt"

	"brownout/internal/target/client"
)

// A replyCode is the status in a ZooKeeper reply: 0 for success, or a negative error code.
type replyCode int32

// Reply codes that the client handles specially.
const (
	codeOK             replyCode = 0
	codeNoNode         replyCode = -101
	codeBadVersion     replyCode = -103
	codeNodeExists     replyCode = -110
	codeSessionExpired replyCode = -112
)

// errorCodes maps error codes to their text and to the result of a write. It lists only errors that ZooKeeper returns
// before or instead of a transaction, so the write certainly had no effect and never will. After any other error, the
// write may have been applied.
var errorCodes = map[replyCode]struct {
	text   string
	result client.Result
}{
	-6:                 {"unimplemented", client.Refused},
	-8:                 {"bad arguments", client.Refused},
	codeNoNode:         {"no such znode", client.NotApplied},
	codeNoAuth:         {"not authorized", client.Refused},
	codeBadVersion:     {"version mismatch", client.NotApplied},
	codeNodeExists:     {"the znode exists", client.NotApplied},
	codeSessionExpired: {"the session expired", client.NotApplied},
	-114:               {"invalid access list", client.Refused},
	codeAuthRequired:   {"authentication required", client.Refused},
	codeAuthFailed:     {"authentication failed", client.Refused},
	-119:               {"the node is read-only", client.NotApplied},
	-125:               {"a quota is exceeded", client.Refused},
	-127:               {"the node is overloaded and dropped the request", client.NotApplied},
}

// A codeError is an error code that a node returned.
type codeError replyCode

func (e codeError) Error() string {
	if known, ok := errorCodes[replyCode(e)]; ok {
		return fmt.Sprintf("%s (%d)", known.text, int32(e))
	}
	return fmt.Sprintf("ZooKeeper error %d", int32(e))
}

// resultForCode returns the result of a write that failed with the code c.
func resultForCode(c replyCode) client.Result {
	if known, ok := errorCodes[c]; ok {
		return known.result
	}
	return client.OutcomeUnknown
}
