package transport

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// InstallSnapshot implements [raft.Transport]. It uses a separate connection for each snapshot.
func (g *Group) InstallSnapshot(_ raft.ServerID, addr raft.ServerAddress, req *raft.InstallSnapshotRequest,
	resp *raft.InstallSnapshotResponse, data io.Reader,
) error {
	conn, err := g.dial(string(hostPort(addr)))
	if err != nil {
		return err
	}
	defer g.closeConn(conn)

	transfer := &snapshotTransfer{conn: conn, link: g.linkTo(addr)}
	ctx, cancel := context.WithCancel(g.ctx)
	defer cancel()
	g.goIfOpen(func() { transfer.closeIfStalled(ctx, g.Mux) })

	header := appendFrame(g.handshake(), frame{id: 1, group: g.shard, kind: kindSnapshot}, "", req)
	if _, err := transfer.Write(header); err != nil {
		return err
	}
	if _, err := io.CopyN(transfer, data, req.Size); err != nil {
		return err
	}

	reply, err := readFrame(bufio.NewReader(conn))
	if err != nil {
		return err
	}
	text, err := reply.decodeReply(resp)
	if err == nil && text != "" {
		err = errors.New(text)
	}
	return err
}

// A snapshotTransfer is the sending end of a snapshot's connection.
type snapshotTransfer struct {
	conn         net.Conn
	link         *peerLink
	writtenBytes atomic.Uint64
}

func (t *snapshotTransfer) Write(b []byte) (int, error) {
	n, err := t.conn.Write(b)
	t.writtenBytes.Add(uint64(n))
	return n, err
}

// progress grows while bytes move, or the peer answers other requests. A peer that answers heartbeats may take any time
// to store and restore the snapshot.
func (t *snapshotTransfer) progress() uint64 {
	return t.writtenBytes.Load() + acknowledgedBytes(t.conn) + t.link.numReplies.Load()
}

// closeIfStalled closes the connection if the transfer makes no progress for the RPC timeout.
func (t *snapshotTransfer) closeIfStalled(ctx context.Context, mux *Mux) {
	tick := mux.newProgressTicker()
	defer tick.Stop()

	var stall stallDetector[uint64]
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-tick.C:
			if stall.isStalled(t.progress(), now, mux.rpcTimeout) {
				t.conn.Close()
				return
			}
		}
	}
}

// A snapshotSlot lets a group hold only one incoming snapshot in memory.
type snapshotSlot struct {
	isTaken      chan struct{} // a semaphore
	cancelLatest atomic.Pointer[context.CancelFunc]
}

// handleSnapshot receives a whole snapshot, and only then passes it to Raft. The library would read it in its main
// loop, which also grants votes, so a sender that is slow or stalled would prevent the election of its successor.
func (in *inboundConn) handleSnapshot(f frame, req *raft.InstallSnapshotRequest) error {
	if req.Size < 0 {
		return errMalformedMessage
	}
	g := in.mux.Groups[f.group]

	// A new transfer replaces an older one, whose sender has given up or is no longer the leader.
	ctx, cancel := context.WithCancel(g.ctx)
	defer cancel()
	defer context.AfterFunc(ctx, func() { in.conn.Close() })()
	if cancelOlder := g.snapshotSlot.cancelLatest.Swap(&cancel); cancelOlder != nil {
		(*cancelOlder)()
	}
	select {
	case g.snapshotSlot.isTaken <- struct{}{}:
		defer func() { <-g.snapshotSlot.isTaken }()
	case <-ctx.Done():
		return errors.New("a newer snapshot replaced this one")
	}

	data, err := readChunks(in.r, req.Size)
	if err != nil {
		return fmt.Errorf("receive a snapshot of %d bytes: %w", req.Size, err)
	}
	if reply := g.replyIfOutdated(req); reply != nil {
		return in.sendReply(f, raft.RPCResponse{Response: reply})
	}

	respond := make(chan raft.RPCResponse, 1)
	return in.dispatchToRaft(f, raft.RPC{Command: req, RespChan: respond, Reader: &data}, respond)
}

// readChunks reads size bytes. It allocates only as they arrive, and the result frees each chunk once it has been read.
func readChunks(r io.Reader, size int64) (chunks net.Buffers, _ error) {
	for size > 0 {
		chunk := make([]byte, min(size, firstReadSize))
		if _, err := io.ReadFull(r, chunk); err != nil {
			return nil, err
		}
		chunks = append(chunks, chunk)
		size -= int64(len(chunk))
	}
	return chunks, nil
}
