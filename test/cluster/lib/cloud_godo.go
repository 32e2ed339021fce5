// Uses cloud.py with godo, the library of doctl. Debian's version has no calls for reserved IPs.
package main

import (
	"context"
	"log"
	"net/url"

	"github.com/digitalocean/godo"
)

func expect(holds bool, what ...interface{}) {
	if !holds {
		log.Fatalln(what...)
	}
}

func main() {
	ctx, client := context.Background(), godo.NewFromToken("lab")
	client.BaseURL = &url.URL{Scheme: "http", Host: "10.77.0.1:8900", Path: "/"}
	for i, address := range []string{"10.76.0.1", "10.76.0.51"} {
		droplets, answer, err := client.Droplets.List(ctx, &godo.ListOptions{Page: i + 1, PerPage: 50})
		expect(err == nil && answer.Links.IsLastPage() == (i == 1), "pages", err)
		private, err := droplets[0].PrivateIPv4()
		expect(private == address, "address", private, err)
	}
	action, _, err := client.Actions.Get(ctx, 1)
	expect(err == nil && action.Status == godo.ActionCompleted, "action", action, err)
	_, _, err = client.Actions.Get(ctx, 9999)
	refusal, ok := err.(*godo.ErrorResponse)
	expect(ok && refusal.Message == "no such resource", "error", err)
}
