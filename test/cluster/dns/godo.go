// Uses the stand-in of DigitalOcean with godo, the library of doctl. Pages have one item.
package main

import (
	"context"
	"log"

	"github.com/digitalocean/godo"
)

func expect(holds bool, what ...interface{}) {
	if !holds {
		log.Fatalln(what...)
	}
}

func main() {
	ctx, zone, domains := context.Background(), "lab.example.com", godo.NewFromToken("s3cr3tT0k3n").Domains
	names := []string{"@", "*"}
	for _, name := range names {
		_, _, err := domains.CreateRecord(ctx, zone, &godo.DomainRecordEditRequest{Type: "A", Name: name, Data: "192.0.2.1", TTL: 30})
		expect(err == nil, "create", err)
	}
	for i, name := range names {
		records, answer, err := domains.Records(ctx, zone, nil)
		expect(err == nil && len(records) == 1 && records[0].Name == name && records[0].TTL == 30, "list", records, err)
		expect(answer.Links.IsLastPage() == (i == 1), "pages", answer.Links)
		_, err = domains.DeleteRecord(ctx, zone, records[0].ID)
		expect(err == nil, "delete", err)
	}
	_, _, err := domains.Records(ctx, "missing.test", nil)
	refusal, ok := err.(*godo.ErrorResponse)
	expect(ok && refusal.Message == "not found", "error", err)
}
