# The machines of one cluster on Google Compute Engine, in a network of their own. common.tf has more variables.

terraform {
  required_version = ">= 1.8"
  required_providers {
    google = { source = "hashicorp/google", version = "~> 7.0" }
  }
}

provider "google" {
  project = var.project
  region  = local.region
}

variable "project" {
  description = "The ID of the project."
  type        = string
}

variable "machine_type" {
  description = "The machine type of new machines."
  type        = string
  default     = "e2-medium"
}

variable "image" {
  description = "The image of new machines, which must have Google's guest agent."
  type        = string
  default     = "debian-cloud/debian-13"
}

variable "controller_image" {
  description = "The image of a new cluster's cloud controller manager."
  type        = string
  default     = "registry.k8s.io/cloud-provider-gcp/cloud-controller-manager:v37.0.1"
}

locals {
  # A name must begin with a letter, which that of a cluster need not.
  prefix            = "k8s-${var.cluster}"
  node_tag          = "${local.prefix}-node"
  control_plane_tag = "${local.prefix}-control-plane"
  controller = {
    cloud  = "gce"
    image  = var.controller_image
    config = <<-END
      [global]
      project-id = ${var.project}
      network-name = ${local.prefix}
      subnetwork-name = ${local.prefix}-${keys(local.subnets)[0]}
      node-tags = ${local.node_tag}
      multizone = true
      ${var.controller_config}
    END
  }
  created = {
    for name, instance in google_compute_instance.machine : name => {
      public_address   = instance.network_interface[0].access_config[0].nat_ip
      internal_address = instance.network_interface[0].network_ip
      provider_id      = "gce://${var.project}/${instance.zone}/${name}"
    }
  }
  # A rule with both ranges and tags admits either.
  firewall = {
    ssh   = { to = local.node_tag, ranges = var.admin_addresses, tags = null, ports = [{ protocol = "tcp", port = 22 }] }
    nodes = { to = local.node_tag, ranges = null, tags = [local.node_tag], ports = local.node_ports }
    api   = { to = local.control_plane_tag, ranges = var.admin_addresses, tags = [local.node_tag], ports = [{ protocol = "tcp", port = 6443 }] }
    etcd  = { to = local.control_plane_tag, ranges = null, tags = [local.control_plane_tag], ports = [{ protocol = "tcp", port = "2379-2380" }] }
  }
}

resource "google_compute_network" "cluster" {
  name                    = local.prefix
  auto_create_subnetworks = false
}

resource "google_compute_subnetwork" "zone" {
  for_each      = local.subnets
  name          = "${local.prefix}-${each.key}"
  network       = google_compute_network.cluster.id
  region        = local.region
  ip_cidr_range = each.value
}

resource "google_compute_firewall" "rule" {
  for_each      = local.firewall
  name          = "${local.prefix}-${each.key}"
  network       = google_compute_network.cluster.id
  source_ranges = each.value.ranges
  source_tags   = each.value.tags
  target_tags   = [each.value.to]
  dynamic "allow" {
    for_each = each.value.ports
    content {
      protocol = allow.value.protocol
      ports    = allow.value.port == null ? null : [allow.value.port]
    }
  }
}

resource "google_service_account" "controller" {
  account_id   = "k8s-${substr(sha256(var.cluster), 0, 16)}"
  display_name = "The cloud controller manager of ${var.cluster}"
}

# The controller reads instances, and manages load balancers and their firewall rules. It finds the instances of a load balancer by listing them,
# and GCE grants that only for a whole project.
resource "google_project_iam_custom_role" "controller" {
  # The ID of a deleted role stays taken for weeks, so it must differ for a new cluster of the same name.
  role_id = "k8s_${google_service_account.controller.unique_id}"
  title   = "Kubernetes cloud controller manager"
  permissions = flatten([for kind, verbs in {
    addresses             = ["create", "createInternal", "delete", "deleteInternal", "get", "list", "use", "useInternal"]
    firewalls             = ["create", "delete", "get", "update"]
    forwardingRules       = ["create", "delete", "get"]
    globalOperations      = ["get"]
    healthChecks          = ["create", "delete", "get", "update", "useReadOnly"]
    httpHealthChecks      = ["create", "delete", "get", "update", "useReadOnly"]
    instanceGroups        = ["create", "delete", "get", "list", "update", "use"]
    instances             = ["get", "list", "use"]
    networks              = ["get", "updatePolicy", "use"]
    regionBackendServices = ["create", "delete", "get", "update", "use"]
    regionOperations      = ["get"]
    subnetworks           = ["get", "use"]
    targetPools           = ["addInstance", "create", "delete", "get", "removeInstance", "use"]
    zoneOperations        = ["get"]
    zones                 = ["list"]
  } : formatlist("compute.%s.%s", kind, verbs)])
}

resource "google_project_iam_member" "controller" {
  project = var.project
  role    = google_project_iam_custom_role.controller.name
  member  = "serviceAccount:${google_service_account.controller.email}"
}

resource "google_compute_instance" "machine" {
  for_each = var.machines
  # The controller finds the instances of a load balancer by the names of their nodes.
  name         = each.key
  zone         = each.value.zone
  machine_type = var.machine_type
  tags         = concat([local.node_tag], each.value.role == "control-plane" ? [local.control_plane_tag] : [])
  labels       = { kubernetes-cluster = var.cluster }

  boot_disk {
    initialize_params {
      image = var.image
      size  = var.disk_size
      type  = "pd-balanced"
    }
  }
  network_interface {
    subnetwork = google_compute_subnetwork.zone[each.value.zone].id
    network_ip = local.addresses[each.key]
    access_config {}
  }
  dynamic "service_account" {
    for_each = each.value.role == "control-plane" ? [google_service_account.controller.email] : []
    content {
      email  = service_account.value
      scopes = ["cloud-platform"]
    }
  }
  metadata = {
    block-project-ssh-keys = "TRUE"
    enable-oslogin         = "FALSE"
    ssh-keys               = join("\n", [for key in local.ssh_keys : "${local.user}:${key}"])
    # The script runs at each boot. Its second part keeps Pods outside the host's network from the credentials and from this host key.
    startup-script = <<-END
      #!/bin/sh
      set -e
      umask 077
      echo '${base64encode(lookup(var.host_keys, each.key, ""))}' | base64 -d >/etc/ssh/kubewright_host_key
      echo 'HostKey /etc/ssh/kubewright_host_key' >/etc/ssh/sshd_config.d/kubewright.conf
      systemctl restart ssh
      mkdir -p -m 755 /run/systemd/networkd.conf.d
      printf '[Network]\nManageForeignRoutingPolicyRules=no\n' | install -m 644 /dev/stdin /run/systemd/networkd.conf.d/kubewright.conf
      systemctl try-restart systemd-networkd
      ip rule add priority 10 to 169.254.169.254 ipproto tcp dport 80 iif lo lookup main
      ip rule add priority 11 to 169.254.169.254 ipproto tcp dport 80 prohibit
    END
  }

  # A change of these would stop or replace all machines at once, so only new machines get it.
  lifecycle {
    ignore_changes = [machine_type, boot_disk, metadata, network_interface[0].network_ip, attached_disk]
  }
  depends_on = [google_compute_firewall.rule, google_project_iam_member.controller]
}
