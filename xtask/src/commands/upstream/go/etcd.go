// Prints the flags of the server in the release of etcd that it is linked with.
package main

import (
	"flag"
	"fmt"

	"go.etcd.io/etcd/server/v3/embed"
)

func main() {
	flags := flag.NewFlagSet("etcd", flag.PanicOnError)
	embed.NewConfig().AddFlags(flags)
	flags.VisitAll(func(each *flag.Flag) { fmt.Println(each.Name) })
}
