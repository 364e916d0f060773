package cluster

import (
	"os"

	"brownout/internal/run/nodelog"
)

func (n *Node) log() nodelog.Log { return nodelog.Log{FS: os.DirFS(n.dir), Dir: "."} }

func (n *Node) logSizes() nodelog.Mark { return n.log().End() }

// lastError is the line in which a program said why it ended, "" if none looks like it.
func (n *Node) lastError(t *life) string {
	return n.log().ExitReason(t.logs, t.exit.Signal == 0 && t.exit.Code != 0)
}
