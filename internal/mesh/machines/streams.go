package machines

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
)

const (
	// requestTimeout limits one request to JetStream.
	requestTimeout = 30 * time.Second
	// CopyTimeout limits the time in which the other machines must copy a stream.
	CopyTimeout = 10 * time.Minute
)

// AwaitAll waits until a new cluster can place a stream on the given number of machines, or until ctx ends.
func AwaitAll(ctx context.Context, nc *nats.Conn, size int) error {
	js, err := jetstream.New(nc)
	if err != nil {
		return err
	}
	trial := jetstream.StreamConfig{Name: "TRIAL", Replicas: size, Storage: jetstream.MemoryStorage}
	for {
		attempt, cancel := context.WithTimeout(ctx, 2*time.Second)
		if _, err = js.CreateStream(attempt, trial); err == nil {
			err = js.DeleteStream(attempt, trial.Name)
		}
		if cancel(); err == nil {
			return nil
		}
		if backoff.Sleep(ctx, 250*time.Millisecond) != nil {
			return fmt.Errorf("not all %d machines take part; one has stopped, lacks disk space or cannot be reached: %w",
				size, err)
		}
	}
}

// CopyStreams copies the streams in the directory of a stopped server to a cluster, with their sequences and their
// consumers. It replaces streams with the same names, and returns when each has its leaders. It omits the stream
// with the name except.
func CopyStreams(ctx context.Context, dir string, to *nats.Conn, replicas int, except string, log *slog.Logger) error {
	from, stop, err := openStore(dir)
	if err != nil {
		return fmt.Errorf("opening the streams in %s: %w", dir, err)
	}
	defer stop()
	var list server.JSApiStreamListResponse
	if err := call(ctx, from, server.JSApiStreamList, struct{}{}, &list); err != nil {
		return fmt.Errorf("listing the streams in %s: %w", dir, err)
	}
	js, err := jetstream.New(to)
	if err != nil {
		return err
	}
	for _, s := range list.Streams {
		name := s.Config.Name
		if name == except {
			continue
		}
		log.InfoContext(ctx, "copying a stream to the machines", "stream", name, "bytes", s.State.Bytes)
		if err = js.DeleteStream(ctx, name); err == nil || errors.Is(err, jetstream.ErrStreamNotFound) {
			err = copyStream(ctx, from, to, name, replicas)
		}
		if err == nil {
			err = awaitConsumers(ctx, js, name)
		}
		if err != nil {
			return fmt.Errorf("copying the stream %s: %w", name, err)
		}
	}
	return nil
}

// openStore starts a server without a port on the data of a site, and connects to it.
func openStore(dir string) (nc *nats.Conn, stop func(), err error) {
	opts := &server.Options{}
	err = opts.ProcessConfigString("accounts { AURORA { jetstream: enabled, users: [{user: own}] } }, no_auth_user: own")
	if err != nil {
		return nil, nil, err
	}
	opts.DontListen, opts.NoSigs, opts.JetStream, opts.StoreDir, opts.JetStreamMaxStore = true, true, true, dir, 1<<50
	srv, err := server.NewServer(opts)
	if err != nil {
		return nil, nil, err
	}
	if srv.Start(); !srv.ReadyForConnections(requestTimeout) {
		err = errors.New("the NATS server does not start")
	} else {
		nc, err = nats.Connect("", nats.InProcessServer(srv))
	}
	if stop = func() { nc.Close(); srv.Shutdown() }; err != nil {
		stop()
	}
	return nc, stop, err
}

// copyStream passes the snapshot of a stream to the restore of the cluster.
func copyStream(ctx context.Context, from, to *nats.Conn, name string, replicas int) error {
	chunks, err := from.SubscribeSync(from.NewInbox()) // ends with the connection
	if err != nil {
		return err
	}
	var info server.JSApiStreamInfoResponse
	if err := call(ctx, from, fmt.Sprintf(server.JSApiStreamInfoT, name), struct{}{}, &info); err != nil {
		return err
	}
	info.Config.Replicas = replicas
	destination, err := beginRestore(ctx, to, server.JSApiStreamRestoreRequest{Config: info.Config, State: info.State})
	if err != nil {
		return err
	}
	if err := call(ctx, from, fmt.Sprintf(server.JSApiStreamSnapshotT, name),
		server.JSApiStreamSnapshotRequest{DeliverSubject: chunks.Subject}, &server.ApiResponse{}); err != nil {
		return err
	}
	for {
		chunk, err := chunks.NextMsg(requestTimeout)
		if err != nil {
			return err
		}
		if cause := chunk.Header.Get("Description"); cause != "" {
			return errors.New(cause)
		}
		err = send(ctx, to, destination, chunk.Data, &server.ApiResponse{})
		if err == nil && chunk.Reply != "" {
			err = chunk.Respond(nil)
		}
		if err != nil || len(chunk.Data) == 0 {
			return err
		}
	}
}

// beginRestore returns the subject for the snapshot. It waits until the cluster can place the stream, because the
// leader of a new cluster forgets a machine for a moment when their route is replaced.
func beginRestore(ctx context.Context, to *nats.Conn, request server.JSApiStreamRestoreRequest) (string, error) {
	for began := time.Now(); ; {
		var answer server.JSApiStreamRestoreResponse
		err := call(ctx, to, fmt.Sprintf(server.JSApiStreamRestoreT, request.Config.Name), request, &answer)
		if !server.IsNatsErr(err, server.JSClusterNoPeersErrF) || time.Since(began) > requestTimeout ||
			backoff.Sleep(ctx, 250*time.Millisecond) != nil {
			return answer.DeliverSubject, err
		}
	}
}

// awaitConsumers waits until the cluster has the consumers of a restored stream.
func awaitConsumers(ctx context.Context, js jetstream.JetStream, name string) error {
	for began := time.Now(); backoff.Sleep(ctx, 100*time.Millisecond) == nil; {
		if err := checkConsumers(ctx, js, name); err == nil || time.Since(began) > CopyTimeout {
			return err
		}
	}
	return ctx.Err()
}

func checkConsumers(ctx context.Context, js jetstream.JetStream, name string) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	s, err := js.Stream(ctx, name)
	if err != nil {
		return err
	}
	consumers, list := 0, s.ListConsumers(ctx)
	for c := range list.Info() {
		if c.Cluster != nil && c.Cluster.Leader != "" {
			consumers++
		}
	}
	if all := s.CachedInfo().State.Consumers; list.Err() == nil && consumers < all {
		return fmt.Errorf("the cluster has %d of its %d consumers", consumers, all)
	}
	return list.Err()
}

// response is a response of the API of JetStream.
type response interface{ ToError() error }

func call[Request any](ctx context.Context, nc *nats.Conn, subject string, request Request, r response) error {
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	return send(ctx, nc, subject, body, r)
}

func send(ctx context.Context, nc *nats.Conn, subject string, body []byte, r response) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	msg, err := nc.RequestWithContext(ctx, subject, body)
	// The answer to a restore can overtake the subscription for its data, because they use different routes.
	for errors.Is(err, nats.ErrNoResponders) && backoff.Sleep(ctx, 20*time.Millisecond) == nil {
		msg, err = nc.RequestWithContext(ctx, subject, body)
	}
	if err != nil || len(msg.Data) == 0 {
		return err
	}
	if err := json.Unmarshal(msg.Data, r); err != nil {
		return err
	}
	return r.ToError()
}

// RemovePeer removes a server from JetStream, which moves its replicas to another one. nc needs the system account.
func RemovePeer(ctx context.Context, nc *nats.Conn, id string) error {
	return call(ctx, nc, server.JSApiRemoveServer, server.JSApiMetaServerRemoveRequest{Peer: id}, &server.ApiResponse{})
}
