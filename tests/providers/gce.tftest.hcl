# Plans the module for GCE against the schema of Google's provider, whose resources are mocked.

mock_provider "google" {
  mock_resource "google_service_account" {
    defaults = { email = "controller@example.iam.gserviceaccount.com", unique_id = "100000000000000000001" }
  }
}

variables {
  project         = "example"
  admin_addresses = ["203.0.113.7/32"]
  ssh_key         = "ssh-ed25519 AAAAC3 admin"
  cluster         = "1st-x7k2pa"
  host_keys       = { us-central1-a-cp1 = "one", us-central1-a-w1 = "two" }
  machines = {
    us-central1-a-cp1 = { role = "control-plane", zone = "us-central1-a", region = "us-central1", subnet = "172.20.0.0/24", hostKey = "a" }
    us-central1-a-w1  = { role = "worker", zone = "us-central1-a", region = "us-central1", subnet = "172.20.0.0/24", hostKey = "b" }
  }
}

run "a_new_cluster" {
  command = plan
  assert {
    condition     = terraform_data.machine["us-central1-a-cp1"].input.internalAddress == "172.20.0.9"
    error_message = "The first control-plane node does not have the ninth address."
  }
  assert {
    condition     = terraform_data.machine["us-central1-a-w1"].input.providerId == "gce://example/us-central1-a/us-central1-a-w1"
    error_message = "The provider ID is wrong."
  }
  assert {
    condition     = [for instance in google_compute_instance.machine : length(instance.service_account)] == [1, 0]
    error_message = "Only control-plane machines may have rights."
  }
  assert {
    condition     = strcontains(google_compute_instance.machine["us-central1-a-w1"].metadata.startup-script, base64encode("two"))
    error_message = "A machine does not get its own host key."
  }
  assert {
    condition = {
      for name, rule in google_compute_firewall.rule : name => "${join(",", rule.source_ranges)}: ${join(",", flatten(rule.allow[*].ports))}"
      if rule.source_ranges != null
    } == { api = "203.0.113.7/32: 6443", ssh = "203.0.113.7/32: 22" }
    error_message = "Addresses outside the cluster reach more or less than SSH and the API server."
  }
  assert {
    condition = strcontains(
      yamldecode(split("\n---\n", terraform_data.settings.input.manifests[0].text)[5]).data["cloud.conf"],
      "\nsubnetwork-name = k8s-1st-x7k2pa-us-central1-a\nnode-tags = k8s-1st-x7k2pa-node\nmultizone = true",
    )
    error_message = "The controller does not know the nodes of all zones."
  }
}

run "three_zones" {
  command = plan
  variables {
    host_keys = { us-central1-f-w1 = "three" }
    machines = {
      us-central1-a-cp1 = { role = "control-plane", zone = "us-central1-a", region = "us-central1", subnet = "172.20.0.0/24", hostKey = "a" }
      us-central1-b-w1  = { role = "worker", zone = "us-central1-b", region = "us-central1", subnet = "172.20.1.0/24", hostKey = "b" }
      us-central1-f-w1  = { role = "worker", zone = "us-central1-f", region = "us-central1", subnet = "172.20.2.0/24", hostKey = "c" }
    }
  }
  assert {
    condition     = [for subnet in google_compute_subnetwork.zone : subnet.ip_cidr_range] == ["172.20.0.0/24", "172.20.1.0/24", "172.20.2.0/24"]
    error_message = "Each zone needs a subnet of its own."
  }
}

run "an_empty_zone_keeps_its_subnet_and_calico_needs_no_port" {
  command = plan
  variables {
    kept_subnets  = { us-central1-b = "172.20.1.0/24" }
    network_ports = [{ protocol = "tcp", port = 179 }, { protocol = "4" }]
  }
  assert {
    condition     = join(" ", keys(google_compute_subnetwork.zone)) == "us-central1-a us-central1-b"
    error_message = "A subnet would be deleted, although load balancers may use it."
  }
  assert {
    condition     = contains(google_compute_firewall.rule["nodes"].allow[*].protocol, "4") && terraform_data.settings.input.endpoint == "proxy"
    error_message = "IP in IP is not allowed, or the cluster cannot get further control-plane nodes."
  }
}

run "the_whole_internet_is_no_administrator" {
  command = plan
  variables {
    admin_addresses = ["0.0.0.0/0"]
  }
  expect_failures = [var.admin_addresses]
}

run "a_private_key_is_refused" {
  command = plan
  variables {
    ssh_key = "-----BEGIN OPENSSH PRIVATE KEY-----"
  }
  expect_failures = [var.ssh_key]
}
