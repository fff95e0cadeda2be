// What the tool that migrates Corefiles knows. Its tables are private, so they are read by reflection.
package main

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/coredns/corefile-migration/migration"
)

// Kubewright migrates only from this version on.
const unchangedSince = "1.8.0"

func printCorefileSections() {
	versions := migration.ValidVersions()
	fmt.Printf("\n[corefile versions]\n%s\n", strings.Join(versions, "\n"))

	// Since which version a plugin has which options.
	fmt.Println("\n[corefile plugins]")
	known := map[string]string{}
	for _, version := range versions[slices.Index(versions, unchangedSince):] {
		plugins := optionsOfPlugins(version)
		for _, name := range slices.Sorted(maps.Keys(plugins)) {
			if earlier, had := known[name]; !had || earlier != plugins[name] {
				fmt.Println(strings.TrimSpace(fmt.Sprint(version, " ", name, " ", plugins[name])))
			}
		}
		known = plugins
	}

	// One Corefile in each line, with semicolons for its line ends.
	defaults := map[string]bool{}
	for _, version := range versions {
		text := strings.ReplaceAll(field(version, "defaultConf").String(), "\n", " ; ")
		defaults[strings.Join(strings.Fields(text), " ")] = true
	}
	delete(defaults, "")
	section("corefile defaults", slices.Collect(maps.Keys(defaults)))
}

func field(version, name string) reflect.Value {
	return reflect.ValueOf(migration.Versions[version]).FieldByName(name)
}

func optionsOfPlugins(version string) map[string]string {
	plugins := map[string]string{}
	for entry := field(version, "plugins").MapRange(); entry.Next(); {
		var options []string
		for _, option := range entry.Value().FieldByName("namedOptions").MapKeys() {
			options = append(options, strings.Fields(option.String())[0])
		}
		if entry.Value().FieldByName("patternOptions").Len() > 0 {
			options = append(options, "<address>")
		}
		slices.Sort(options)
		plugins[entry.Key().String()] = strings.Join(slices.Compact(options), " ")
	}
	return plugins
}
