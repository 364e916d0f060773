package livecluster

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"slices"

	"brownout/internal/sys/netns"
	"brownout/internal/target/kv"
)

// SendKVCommand sends one command to the built-in store kvserver, from the clients' network namespace. It returns the
// reply and the name of the node that sent the reply.
func SendKVCommand(ctx context.Context, info Info, words []string) (a kv.Answer, node string, err error) {
	ns, err := os.Open(info.Client)
	if err != nil {
		return a, "", fmt.Errorf("enter client: %w", err)
	}
	defer ns.Close()
	nodes := slices.Clone(info.Nodes)
	slices.SortStableFunc(nodes, func(a, b NodeInfo) int { // try the leader first, to avoid a redirect
		return cmp.Compare(dialOrder(a), dialOrder(b))
	})
	var addrs []string
	for _, n := range nodes {
		addrs = append(addrs, n.Client)
	}
	dial := func(ctx context.Context, addr string) (net.Conn, error) { return netns.Dial(ctx, ns, "tcp", addr) }
	if a, err = kv.SendCommand(ctx, dial, addrs, words); err != nil {
		return a, "", err
	}
	for _, n := range nodes {
		if n.Client == a.Addr {
			node = n.Name
		}
	}
	return a, node, nil
}

// dialOrder returns a sort key that puts the leader before the other nodes.
func dialOrder(n NodeInfo) int {
	if n.Role == "leader" {
		return 0
	}
	return 1
}
