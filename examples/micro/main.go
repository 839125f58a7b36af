// Command micro is an own function that uses only the package micro of NATS. It counts the IOCs of an alert.
//
//	auroramesh functions add count --on alert
//	go run .    # in the demo
//	go run . -site frankfurt -url tls://127.0.0.1:4222 -ca DIR/ca.crt -nkey DIR/functions/count.nk
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"syscall"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"
)

var (
	site = flag.String("site", "site-a", "ID of the site")
	url  = flag.String("url", nats.DefaultURL, "address of its NATS server")
	ca   = flag.String("ca", "", "file ca.crt of a real site")
	nkey = flag.String("nkey", "", "file functions/count.nk of a real site")
)

func main() {
	flag.Parse()
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	options := []nats.Option{nats.MaxReconnects(-1)}
	if *nkey != "" {
		key, err := nats.NkeyOptionFromSeed(*nkey)
		if err != nil {
			return err
		}
		options = append(options, key, nats.RootCAs(*ca))
	}
	nc, err := nats.Connect(*url, options...)
	if err != nil {
		return err
	}
	defer nc.Close()
	service, err := micro.AddService(nc, micro.Config{Name: "count", Version: "1.0.0", Endpoint: &micro.EndpointConfig{
		Subject: "aurora.site." + *site + ".fn.count",
		Handler: micro.HandlerFunc(func(req micro.Request) {
			if err := count(req); err != nil {
				fmt.Fprintln(os.Stderr, "failed to answer:", err)
			}
		}),
	}})
	if err != nil {
		return err
	}
	if err := errors.Join(nc.Flush(), nc.LastError()); err != nil { // such as the ID of another site
		return err
	}
	fmt.Println("count is running at", *site)
	<-ctx.Done()
	return service.Stop() // the site repeats a call that gets no answer
}

func count(req micro.Request) error {
	var event struct {
		Alert struct{ IOCs []json.RawMessage }
	}
	if err := json.Unmarshal(req.Data(), &event); err != nil {
		return req.Error("400", "the event is not valid JSON", nil)
	}
	return req.RespondJSON(map[string]map[string]string{"fields": {"iocs": strconv.Itoa(len(event.Alert.IOCs))}})
}
