#!/bin/bash
# Tests the provider for OpenTofu with a user's own module. Runs in an empty directory; $1 is crates/fleet/providers.
set -euo pipefail
mkdir module servers
cp "$1/provider" "$(dirname "$0")/own-module.tf" module

# Asks the provider about the machines with these names. The answer is in the file `answer`.
ask() {
    jq -n --arg cluster "${cluster:-prod}" '{$cluster, machines: [{name: $ARGS.positional[], zone: "a", subnet: "10.0.0.0/24"}]}' --args "${@:2}" |
        module/provider "$1" >answer 2>errors
}
fail() { echo "$1: $(cat answer errors)" >&2 && exit 1; }
answers() { jq -e "$2" answer >/dev/null || fail "not true that $1"; }
succeeds() { ask "$@" || fail "$* has failed"; }
fails() { ! ask "$@" && [ ! -s answer ] || fail "$* has not failed"; }
refuses() { ask "${@:2}" || true; answers "${*:2} is refused" ".refused | contains($(jq -n --arg words "$1" '$words'))"; }
has_servers() { [ "$(cd servers && echo *)" = "$1" ] || fail "the servers are $(ls servers), and not $1"; }
step() { echo "$1"; }

step 'A missing variable is named, and nothing is created.'
refuses '"image"' create w1
has_servers '*'

step 'Machines come with their host keys, and only the state keeps the private ones.'
TF_VAR_image=one TF_VAR_administrator=first TF_VAR_token=secret succeeds create w1 w10
key=$(chmod 600 servers/w1 && ssh-keygen -y -f servers/w1 | cut -d' ' -f2)
answers 'the key of w1 is known' ".machines[0].ssh.options.KnownHostsCommand | endswith(\"$key\")"
answers 'the manifest is a file' ".settings.manifests == [{name: \"controller\", from: \"$(pwd -P)/module/controller.yaml\"}]"
! grep -r -l -E 'PRIVATE|secret' answer module/variables.json module/.run || fail 'a secret was left'

step 'Variables are remembered, an edited manifest stays, and two runs at once lose no machine.'
echo '# edited' >module/controller.yaml
echo '{"cluster": "prod", "machines": [{"name": "w2"}]}' | module/provider create >/dev/null &
succeeds create w3
wait $!
has_servers 'w1 w10 w2 w3'
[ "$(cat module/controller.yaml)" = '# edited' ] || fail 'the manifest was overwritten'

step 'No other machine is replaced, and the refused value is not remembered.'
TF_VAR_image=two refuses 'replace terraform_data.server["w1"]' update
succeeds update
cp module/variables.json aside && jq '.image = "two"' aside >module/variables.json
refuses 'replace terraform_data.server["w1"]' create w4
refuses 'replace terraform_data.server["w10"]' delete w1
mv aside module/variables.json

step 'Only an update changes a remembered variable.'
TF_VAR_administrator=second succeeds update
TF_VAR_administrator=first refuses 'another value than TF_VAR_administrator' create w4
TF_VAR_administrator=second succeeds create w4
TF_VAR_administrator=first succeeds delete w4
jq -e '.administrator == "second"' module/variables.json >/dev/null || fail 'the former value is back'

step 'A failed creation is listed as incomplete, and resumes.'
touch full && fails create w4 && rm full
succeeds list
answers 'w4 is incomplete' '[.machines[] | select(.incomplete) | [.name, .ssh]] == [["w4", null]]'
succeeds create w4
answers 'w4 is complete' '.machines | length == 5 and all(.incomplete == null)'

step 'A failed deletion keeps the address, and resumes. A machine of the same name gets a new key.'
touch protected && refuses 'the apply of OpenTofu failed' delete w1 w4 && rm protected
succeeds list
answers 'w1 and w4 are incomplete' '[.machines[] | select(.incomplete) | .ssh.address] == ["w1.test", "w4.test"]'
succeeds create w1
has_servers 'w1 w10 w2 w3'
[ "$(chmod 600 servers/w1 && ssh-keygen -y -f servers/w1 | cut -d' ' -f2)" != "$key" ] || fail 'w1 has its former key'

step 'Neither a lost state nor another cluster is taken for an empty cluster.'
mv module/terraform.tfstate aside && refuses 'restore the newest state' list && mv aside module/terraform.tfstate
cluster=other refuses 'has the machines of the cluster prod' delete w1

step 'A state from an older backup is refused.'
cp module/terraform.tfstate older && succeeds create w5 && cp module/terraform.tfstate newer
cp older module/terraform.tfstate && refuses 'lacks the machines w5' update && cp newer module/terraform.tfstate
succeeds delete w5

step 'A machine that a colleague creates between the reading of the state and the plan stays.'
mkdir colleague slow && cp module/{provider,own-module.tf,variables.json} colleague
echo "terraform {
  backend \"local\" { path = \"$PWD/module/terraform.tfstate\" }
}" >colleague/backend.tf
cat >slow/tofu <<END
#!/bin/sh
PATH='$PATH'
[ "\$1" != plan ] || echo '{"cluster": "prod", "machines": [{"name": "w6"}]}' | '$PWD/colleague/provider' create >/dev/null
exec tofu "\$@"
END
chmod +x slow/tofu
PATH=$PWD/slow:$PATH refuses 'delete terraform_data.server["w6"]' create w7
has_servers 'w1 w10 w2 w3 w6'
succeeds delete w6

step 'The last machine takes everything with it.'
succeeds delete w1 w10 w2
has_servers w3
answers 'the subnet is known' '.subnets == {a: "10.0.0.0/24"}'
succeeds delete w3
succeeds delete w3
answers 'no machine is left' '.machines == [] and .subnets == {}'
jq -e '.resources == []' module/terraform.tfstate >/dev/null || fail 'the state has resources'
