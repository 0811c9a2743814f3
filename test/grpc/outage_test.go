package grpc

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/interop"
	pb "google.golang.org/grpc/interop/grpc_testing"

	"kith/internal/tier"
)

var outages = flag.String("outages", "3s,30s", "the lengths of the outages, separated by commas")

// isolated is set for the process that has a network of its own.
const isolated = "GRPC_TEST_ISOLATED"

// TestOutage drops all packets between a client and its only provider. With -v, it prints the figures of docs/reference/SERVICES.md.
func TestOutage(t *testing.T) {
	if text := os.Getenv(isolated); text != "" {
		length, err := time.ParseDuration(text)
		check(t, err)
		measureOutage(t, length)
		return
	}
	tier.Integration(t)
	var all sync.WaitGroup
	for length := range strings.SplitSeq(*outages, ",") {
		all.Go(func() {
			cmd := exec.CommandContext(t.Context(), "unshare", "--net", "--map-root-user",
				"sh", "-c", `ip link set lo up && exec "$0" -test.v -test.run='^TestOutage$'`, os.Args[0])
			cmd.Env = append(os.Environ(), isolated+"="+length)
			out, err := cmd.CombinedOutput()
			t.Logf("%s", out)
			if err != nil {
				t.Errorf("the outage of %s: %v", length, err)
			}
		})
	}
	all.Wait()
}

func measureOutage(t *testing.T, length time.Duration) {
	l := newLab(t, "client")
	mustServe(t, l.hub, "search", interop.NewTestServer())
	kith := pb.NewTestServiceClient(mustConnect(t, l.start("client"), "search"))
	tcp := pb.NewTestServiceClient(connectTCP(t, serveTCP(t, interop.NewTestServer())))
	before := 7*time.Second + rand.N(time.Second) // at any phase of the heartbeats
	calls := int((before + length + 10*time.Second) / callEvery)
	var all sync.WaitGroup
	defer all.Wait()
	for _, way := range []struct {
		name    string
		client  pb.TestServiceClient
		options []grpc.CallOption
	}{
		{"grpc-go", tcp, nil},
		{"fast path", kith, nil},
		{"HTTP/2", kith, []grpc.CallOption{grpc.EmptyCallOption{}}},
		{"HTTP/2 with WaitForReady", kith, []grpc.CallOption{grpc.EmptyCallOption{}, grpc.WaitForReady(true)}},
	} {
		stream, err := way.client.FullDuplexCall(t.Context())
		check(t, err)
		check(t, exchange(stream))
		all.Go(func() {
			failed := countFailures(t.Context(), way.client, calls, way.options)
			err := exchange(stream)
			t.Logf("%v, %s: %d calls fail, and the stream returns %v", length, way.name, failed, err)
			if (length <= 3*time.Second && failed > 0) || (length <= 30*time.Second && err != nil && way.client == kith) {
				t.Errorf("%s: want no failed call for up to 3 s, and no failed stream for up to 30 s", way.name)
			}
		})
	}
	time.Sleep(before)
	if out, err := exec.Command("nft", fmt.Sprintf(dropAll, length.Milliseconds())).CombinedOutput(); err != nil {
		t.Errorf("nft: %v: %s", err, out)
	}
}

// dropAll lets the kernel end the outage, so that a busy machine does not prolong it.
const dropAll = `table ip outage {
	set cut { type ipv4_addr; flags timeout; elements = { 127.0.0.1 timeout %dms }; }
	chain input { type filter hook input priority 0; ip daddr @cut drop; }
}`

const callEvery = 50 * time.Millisecond

func countFailures(ctx context.Context, client pb.TestServiceClient, calls int, options []grpc.CallOption) int32 {
	var failed atomic.Int32
	var all sync.WaitGroup
	ticks := time.Tick(callEvery)
	for range calls {
		<-ticks
		all.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, time.Minute)
			defer cancel()
			if _, err := client.EmptyCall(ctx, new(pb.Empty), options...); err != nil {
				failed.Add(1)
			}
		})
	}
	all.Wait()
	return failed.Load()
}

func exchange(stream pb.TestService_FullDuplexCallClient) error {
	_ = stream.Send(&pb.StreamingOutputCallRequest{ResponseParameters: []*pb.ResponseParameters{{Size: 1}}}) // Recv has the status
	_, err := stream.Recv()
	return err
}
