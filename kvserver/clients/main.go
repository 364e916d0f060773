// Command clients exercises kvserver through two Go client libraries for Redis, with their default settings. The test
// that runs it (kvserver/clients_test.go) documents its input and output. It is a separate module, so that building
// brownout does not download the libraries.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
)

// A store adapts a client library to the string commands that this program uses.
type store interface {
	set(ctx context.Context, key, value string) error
	get(ctx context.Context, key string) (value string, found bool, err error)
	appendTo(ctx context.Context, key, value string) (length int64, err error)
	del(ctx context.Context, key string) (deleted int64, err error)
	pipeline(ctx context.Context, keys []string) error // sets each key to its own name, in one pipeline
}

func main() {
	if err := run(os.Args[1], os.Args[2], strings.Split(os.Args[3], ",")); err != nil {
		fmt.Fprintf(os.Stderr, "%s, %s: %v\n", os.Args[1], os.Args[2], err)
		os.Exit(1)
	}
}

func run(library, mode string, addrs []string) error {
	ctx := context.Background()
	s, err := connect(library, mode, addrs)
	if err != nil {
		return fmt.Errorf("connect: %w", err)
	}
	if err := checkCommands(ctx, s, library+mode); err != nil {
		return err
	}
	fmt.Println("used")
	if mode != "cluster" {
		return nil
	}
	stdinSignal := make(chan struct{})
	go func() {
		bufio.NewReader(os.Stdin).ReadString('\n')
		close(stdinSignal)
	}()
	retry := time.NewTicker(100 * time.Millisecond)
	defer retry.Stop()
	for lastErr := ""; ; <-retry.C {
		err := checkCommands(ctx, s, library+mode)
		select {
		case <-stdinSignal:
			if err == nil {
				fmt.Println("back")
				return nil
			}
			if err.Error() != lastErr {
				lastErr = err.Error()
				fmt.Fprintln(os.Stderr, lastErr)
			}
		default:
		}
	}
}

func connect(library, mode string, addrs []string) (store, error) {
	switch {
	case library == "rueidis":
		c, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: addrs})
		return rueidisClient{c}, err
	case mode != "single":
		return goRedisClient{redis.NewClusterClient(&redis.ClusterOptions{Addrs: addrs})}, nil
	}
	return goRedisClient{redis.NewClient(&redis.Options{Addr: addrs[0]})}, nil
}

// checkCommands runs every operation of s and checks the results, using keys on all shards.
func checkCommands(ctx context.Context, s store, prefix string) error {
	keys := make([]string, 12)
	for i := range keys {
		keys[i] = fmt.Sprint(prefix, i)
	}
	for _, key := range keys {
		if _, err := s.del(ctx, key); err != nil {
			return fmt.Errorf("del: %w", err)
		}
		if v, found, err := s.get(ctx, key); err != nil || found {
			return fmt.Errorf("get of an absent key: %q, %v, %w", v, found, err)
		}
		if err := s.set(ctx, key, "a"); err != nil {
			return fmt.Errorf("set: %w", err)
		}
		if n, err := s.appendTo(ctx, key, "b"); err != nil || n != 2 {
			return fmt.Errorf("append: %d, %w", n, err)
		}
		if v, _, err := s.get(ctx, key); err != nil || v != "ab" {
			return fmt.Errorf("get: %q, %w", v, err)
		}
	}
	if err := s.pipeline(ctx, keys); err != nil {
		return fmt.Errorf("pipeline: %w", err)
	}
	for _, key := range keys {
		if v, _, err := s.get(ctx, key); err != nil || v != key {
			return fmt.Errorf("get after a pipeline: %q, %w", v, err)
		}
	}
	return nil
}

type goRedisClient struct{ redis.UniversalClient }

func (c goRedisClient) set(ctx context.Context, key, value string) error {
	return c.Set(ctx, key, value, 0).Err()
}

func (c goRedisClient) get(ctx context.Context, key string) (string, bool, error) {
	v, err := c.Get(ctx, key).Result()
	if errors.Is(err, redis.Nil) {
		return "", false, nil
	}
	return v, err == nil, err
}

func (c goRedisClient) appendTo(ctx context.Context, key, value string) (int64, error) {
	return c.Append(ctx, key, value).Result()
}

func (c goRedisClient) del(ctx context.Context, key string) (int64, error) {
	return c.Del(ctx, key).Result()
}

func (c goRedisClient) pipeline(ctx context.Context, keys []string) error {
	_, err := c.Pipelined(ctx, func(p redis.Pipeliner) error {
		for _, key := range keys {
			p.Set(ctx, key, key, 0)
		}
		return nil
	})
	return err
}

type rueidisClient struct{ rueidis.Client }

func (c rueidisClient) set(ctx context.Context, key, value string) error {
	return c.Do(ctx, c.B().Set().Key(key).Value(value).Build()).Error()
}

func (c rueidisClient) get(ctx context.Context, key string) (string, bool, error) {
	v, err := c.Do(ctx, c.B().Get().Key(key).Build()).ToString()
	if rueidis.IsRedisNil(err) {
		return "", false, nil
	}
	return v, err == nil, err
}

func (c rueidisClient) appendTo(ctx context.Context, key, value string) (int64, error) {
	return c.Do(ctx, c.B().Append().Key(key).Value(value).Build()).AsInt64()
}

func (c rueidisClient) del(ctx context.Context, key string) (int64, error) {
	return c.Do(ctx, c.B().Del().Key(key).Build()).AsInt64()
}

func (c rueidisClient) pipeline(ctx context.Context, keys []string) error {
	var all []rueidis.Completed
	for _, key := range keys {
		all = append(all, c.B().Set().Key(key).Value(key).Build())
	}
	for _, r := range c.DoMulti(ctx, all...) {
		if err := r.Error(); err != nil {
			return err
		}
	}
	return nil
}
