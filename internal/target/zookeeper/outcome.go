package zookeeper

import (
	"fmt"

	"brownout/internal/target/client"
)

// A code is what ZooKeeper answers to a request: 0, or an error.
type code int32

// Codes that a client of ours meets.
const (
	codeOK             code = 0
	codeNoNode         code = -101
	codeBadVersion     code = -103
	codeNodeExists     code = -110
	codeSessionExpired code = -112
)

// errorCodes say what each error means for a request that changes something. Only those are
// here that ZooKeeper gives before the request gets a transaction, or in place of one: the
// request certainly changed nothing, and never will. All others may hide that it did.
var errorCodes = map[code]struct {
	text   string
	result client.Result
}{
	-6:                 {"unimplemented", client.Refused},
	-8:                 {"bad arguments", client.Refused},
	codeNoNode:         {"no such znode", client.Never},
	codeNoAuth:         {"not authorized", client.Refused},
	codeBadVersion:     {"version mismatch", client.Never},
	codeNodeExists:     {"the znode exists", client.Never},
	codeSessionExpired: {"the session expired", client.Never},
	-114:               {"invalid access list", client.Refused},
	codeAuthRequired:   {"authentication required", client.Refused},
	codeAuthFailed:     {"authentication failed", client.Refused},
	-119:               {"the node is read-only", client.Never},
	-125:               {"a quota is exceeded", client.Refused},
	-127:               {"the node is overloaded and dropped the request", client.Never},
}

// A codeError is an error that a node answered.
type codeError code

func (e codeError) Error() string {
	if known, ok := errorCodes[code(e)]; ok {
		return fmt.Sprintf("%s (%d)", known.text, int32(e))
	}
	return fmt.Sprintf("ZooKeeper error %d", int32(e))
}

// resultOf says what an error means for a request that changes something.
func resultOf(c code) client.Result {
	if known, ok := errorCodes[c]; ok {
		return known.result
	}
	return client.Maybe
}
