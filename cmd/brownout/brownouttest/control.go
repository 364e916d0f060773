package brownouttest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
)

// A controlReply holds the fields of the control URL's replies that this package uses.
type controlReply struct {
	Error       string `json:"error"`
	Unsupported bool   `json:"unsupported"`
	ID          string `json:"id"`
	Info        struct {
		Nodes []struct {
			Node
			Position *uint64 `json:"position"`
		} `json:"nodes"`
		Leader string `json:"leader"`
	} `json:"info"`
}

// Do sends any request of brownout's control protocol, such as {"verb": "list"}. Unless reply is nil, the JSON reply is
// decoded into it, even if it reports an error.
func (c *Cluster) Do(ctx context.Context, request map[string]any, reply any) error {
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	if body, err = c.post(ctx, body); err != nil {
		return errors.Join(ctx.Err(), err)
	}

	var status controlReply
	err = json.Unmarshal(body, &status)
	if err == nil && reply != nil {
		err = json.Unmarshal(body, reply)
	}
	if status.Error != "" {
		return errors.New(status.Error)
	}
	return err
}

func (c *Cluster) mustDo(t testing.TB, request map[string]any) (reply controlReply) {
	t.Helper()
	err := c.Do(context.Background(), request, &reply)
	if reply.Unsupported {
		skipUnlessRequired(t, reply.Error)
	}
	if err != nil {
		t.Fatalf("brownout: %s: %v", request["verb"], err)
	}
	return reply
}

// post sends body to the control URL. It avoids net/http, which takes seconds to compile. In HTTP/1.0, the body of a
// response simply ends with the connection.
func (c *Cluster) post(ctx context.Context, body []byte) ([]byte, error) {
	address, path, _ := strings.Cut(strings.TrimPrefix(c.agent.controlURL, "http://"), "/")
	conn, err := c.DialTCP(ctx, address)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()

	const format = "POST /%s HTTP/1.0\r\nHost: %s\r\nContent-Length: %d\r\n\r\n%s"
	if _, err := fmt.Fprintf(conn, format, path, address, len(body), body); err != nil {
		return nil, err
	}
	response, err := io.ReadAll(conn)
	if err != nil {
		return nil, err
	}

	_, reply, _ := bytes.Cut(response, []byte("\r\n\r\n"))
	if len(reply) == 0 {
		return nil, errStopped
	}
	return reply, nil
}
