// Elects a leader, or prints each state of a register, a value, or the registers with a prefix.
// docs/building/Clients.md says how to generate the package openapi.
//
//	go run . elect LOCK NAME
//	go run . register KEY
//	go run . value KEY
//	go run . prefix PREFIX
//
// PARLEY_HTTP_NODES lists the nodes, and PARLEY_ACCESS is the token for closed ones.
package main

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"os"
	"strings"
	"time"

	"example/openapi"
)

const lease, maxWait = 6 * time.Second, 20 * time.Second

var (
	config = openapi.NewConfiguration()
	api    = openapi.NewAPIClient(config)
	node   = 0
)

func main() {
	nodes := os.Getenv("PARLEY_HTTP_NODES")
	if nodes == "" {
		nodes = "localhost:8001,localhost:8002,localhost:8003"
	}
	config.Servers = nil
	for _, url := range strings.Split(nodes, ",") {
		if url = strings.TrimSpace(url); !strings.Contains(url, "://") {
			url = "http://" + url
		}
		config.Servers = append(config.Servers, openapi.ServerConfiguration{URL: url})
	}
	if token := os.Getenv("PARLEY_ACCESS"); token != "" {
		config.AddDefaultHeader("Authorization", "Bearer "+token)
	}
	switch args := os.Args[1:]; {
	case len(args) == 3 && args[0] == "elect":
		elect(args[1], args[2])
	case len(args) == 2 && readers[args[0]] != nil:
		watch(readers[args[0]], args[1])
	default:
		log.Fatal("usage: elect LOCK NAME | register KEY | value KEY | prefix PREFIX")
	}
}

// try sends one request, and returns its status, or 0 if the next node should be tried.
func try(ctx context.Context, timeout time.Duration, send func(context.Context) (*http.Response, error)) int {
	ctx, cancel := context.WithTimeout(context.WithValue(ctx, openapi.ContextServerIndex, node), timeout)
	defer cancel()
	response, err := send(ctx)
	if err == nil {
		return response.StatusCode
	}
	refusal, _ := err.(*openapi.GenericOpenAPIError)
	if refusal == nil || response.StatusCode == 429 || response.StatusCode >= 500 {
		log.Print(err)
		node = (node + 1) % len(config.Servers)
		select {
		case <-ctx.Done():
		case <-time.After(200 * time.Millisecond):
		}
		return 0
	}
	if status := response.StatusCode; status != 404 && status != 409 && status != 423 {
		log.Fatalf("%v: %s", err, refusal.Body())
	}
	return response.StatusCode
}

// elect waits for the lock, and leads for as long as it can renew the lease.
func elect(lock, name string) {
	for {
		var grant *openapi.LockAcquire200Response
		status := try(context.Background(), maxWait+lease, func(ctx context.Context) (r *http.Response, err error) {
			grant, r, err = api.LocksAPI.LockAcquire(ctx, lock).
				Owner(name).Ttl(lease.Seconds()).Wait(maxWait.Seconds()).Execute()
			return
		})
		if status != 200 {
			time.Sleep(200 * time.Millisecond)
			continue
		}
		// The lease began at some time during the wait. Only a renewal tells when it ends.
		end, isHeld := renew(lock, grant.Token, time.Now().Add(lease))
		if !isHeld {
			continue
		}
		// A leader passes its fence with each write, so that a store can refuse a former one.
		fmt.Println("leading", grant.Fence)
		for isHeld {
			time.Sleep(time.Until(end) / 4)
			end, isHeld = renew(lock, grant.Token, end)
		}
		fmt.Println("following")
	}
}

// renew tries until the deadline, and returns the new end of the lease.
func renew(lock, token string, deadline time.Time) (end time.Time, isHeld bool) {
	ctx, cancel := context.WithDeadline(context.Background(), deadline)
	defer cancel()
	status := 0
	for status == 0 && ctx.Err() == nil {
		// Counted from before the request, the lease ends earlier here than in the cluster.
		end = time.Now().Add(lease)
		status = try(ctx, lease/4, func(ctx context.Context) (*http.Response, error) {
			_, r, err := api.LocksAPI.LockRenew(ctx, lock).Token(token).Execute()
			return r, err
		})
	}
	return end, status == 200
}

// A reader waits until the index differs from the known one. What is absent has index 0.
type reader func(ctx context.Context, key string, known int64, wait float64) (state any, index int64, r *http.Response, err error)

var readers = map[string]reader{
	"register": func(ctx context.Context, key string, known int64, wait float64) (any, int64, *http.Response, error) {
		found, r, err := api.RegistersAPI.RegisterGet(ctx, key).Index(known).Wait(wait).Execute()
		return found.GetValue(), found.GetVersion(), r, err
	},
	"value": func(ctx context.Context, key string, known int64, wait float64) (any, int64, *http.Response, error) {
		found, r, err := api.CacheAPI.CacheGet(ctx, key).Index(known).Wait(wait).Execute()
		return found.GetData(), found.GetVersion(), r, err
	},
	"prefix": func(ctx context.Context, prefix string, known int64, wait float64) (any, int64, *http.Response, error) {
		page, r, err := api.RegistersAPI.RegisterList(ctx).Prefix(prefix).Index(known).Wait(wait).Execute()
		values := map[string]string{}
		for _, each := range page.GetRegisters() {
			values[each.Key] = each.Value
		}
		return values, page.GetIndex(), r, err
	},
}

// watch prints the current state, and then each new one.
func watch(read reader, key string) {
	var known, index int64
	var state any
	for wait := time.Duration(0); ; {
		status := try(context.Background(), wait+lease, func(ctx context.Context) (r *http.Response, err error) {
			state, index, r, err = read(ctx, key, known, wait.Seconds())
			return
		})
		switch {
		case status == 409:
			log.Fatal("the prefix has too many keys for a watch")
		case status == 0 || wait > 0 && index == known:
			continue
		case status == 404:
			fmt.Println("absent")
		default:
			fmt.Println(state)
		}
		known, wait = index, maxWait
	}
}
