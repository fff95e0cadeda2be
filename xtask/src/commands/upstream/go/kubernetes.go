// Prints facts of the release of Kubernetes that it is linked with. The argument names the file: release, types or fields.
package main

import (
	"fmt"
	"os"
	"sort"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"k8s.io/apiserver/pkg/util/feature"
	_ "k8s.io/component-base/logs/json/register"
	apiserver "k8s.io/kubernetes/cmd/kube-apiserver/app"
	controllers "k8s.io/kubernetes/cmd/kube-controller-manager/app"
	scheduler "k8s.io/kubernetes/cmd/kube-scheduler/app"
	"k8s.io/kubernetes/cmd/kubeadm/app/constants"
	kubeadmgates "k8s.io/kubernetes/cmd/kubeadm/app/features"
	kubelet "k8s.io/kubernetes/cmd/kubelet/app/options"
	"k8s.io/kubernetes/pkg/api/legacyscheme"
	admission "k8s.io/kubernetes/pkg/kubeapiserver/options"
)

func main() {
	map[string]func(){"release": printRelease, "types": printTypes, "fields": printFields}[os.Args[1]]()
}

func printRelease() {
	fmt.Println("coredns", constants.CoreDNSVersion)
	fmt.Println("pause", constants.PauseVersion)
	section("etcd", etcdTags())
	section("gates of kubeadm", gatesOfKubeadm())
	section("gates", gates())
	// In 1.34 it changes the default of a gate, which is possible only before another command is made.
	ofControllers := flagsOf(controllers.NewControllerManagerCommand())
	section("flags of kube-apiserver", flagsOf(apiserver.NewAPIServerCommand()))
	section("flags of kube-controller-manager", ofControllers)
	section("flags of kube-scheduler", flagsOf(scheduler.NewSchedulerCommand()))
	section("flags of kubelet", flagsOfKubelet())
	section("admission plugins", admission.AllOrderedPlugins)
	section("apis", apis())
	printCorefileSections()
}

func section(title string, lines []string) {
	fmt.Printf("\n[%s]\n", title)
	printSorted(lines)
}

func printSorted(lines []string) {
	sort.Strings(lines)
	for _, line := range lines {
		fmt.Println(line)
	}
}

// etcdTags: the minor version of a cluster, and the tag of its image.
func etcdTags() (lines []string) {
	for minor, tag := range constants.SupportedEtcdVersion {
		lines = append(lines, fmt.Sprint(minor, " ", tag))
	}
	return lines
}

// gatesOfKubeadm: name, default, stage.
func gatesOfKubeadm() (lines []string) {
	for name, gate := range kubeadmgates.InitFeatureGates {
		stage := strings.ToLower(string(gate.PreRelease))
		if stage == "" {
			stage = "stable"
		}
		lines = append(lines, fmt.Sprint(name, " ", gate.Default, " ", stage))
	}
	return lines
}

// gates: name, default, and for a locked gate the minor version that locked it.
func gates() (lines []string) {
	history := feature.DefaultMutableFeatureGate.GetAllVersioned()
	for name, gate := range feature.DefaultMutableFeatureGate.GetAll() {
		line := fmt.Sprint(name, " ", gate.Default)
		for _, earlier := range history[name] {
			if gate.LockToDefault && earlier.LockToDefault && earlier.Default == gate.Default {
				line = fmt.Sprint(line, " locked ", earlier.Version.Minor())
				break
			}
		}
		lines = append(lines, line)
	}
	return lines
}

func flagsOf(command *cobra.Command) []string {
	return names(command.Flags())
}

// flagsOfKubelet: its command keeps its flags to itself.
func flagsOfKubelet() []string {
	flags := pflag.NewFlagSet("kubelet", pflag.PanicOnError)
	configuration, err := kubelet.NewKubeletConfiguration()
	if err != nil {
		panic(err)
	}
	kubelet.NewKubeletFlags().AddFlags(flags)
	kubelet.AddKubeletConfigFlags(flags, configuration)
	kubelet.AddGlobalFlags(flags)
	return names(flags)
}

// names includes hidden and deprecated flags.
func names(flags *pflag.FlagSet) (lines []string) {
	flags.VisitAll(func(flag *pflag.Flag) { lines = append(lines, strings.ReplaceAll(flag.Name, "_", "-")) })
	return lines
}

func apis() (lines []string) {
	for _, api := range legacyscheme.Scheme.PrioritizedVersionsAllGroups() {
		lines = append(lines, api.String())
	}
	return lines
}
