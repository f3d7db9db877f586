"""Conan 2: `conan create packaging/conan --build=missing`. It builds the checkout that contains this file."""
import os

from conan import ConanFile
from conan.errors import ConanInvalidConfiguration
from conan.tools.build import check_min_cppstd
from conan.tools.cmake import CMake, CMakeDeps, CMakeToolchain, cmake_layout
from conan.tools.files import copy, rmdir
from conan.tools.gnu import PkgConfigDeps

required_conan_version = ">=2.0"


class KlammConan(ConanFile):
    name = "klamm"
    version = "0.1.0"
    description = "A native C++20 client for Apache Kafka, and a compact Kafka-compatible broker"
    license = "Apache-2.0"
    topics = ("kafka", "client", "broker", "messaging")
    package_type = "library"
    settings = "os", "arch", "compiler", "build_type"
    options = {
        "shared": [True, False],
        "fPIC": [True, False],
        "with_broker": [True, False],
        "with_serdes": [True, False],
        "with_tools": [True, False],
    }
    default_options = {"shared": False, "fPIC": True, "with_broker": True, "with_serdes": False, "with_tools": False}

    def export_sources(self):
        root = os.path.join(self.recipe_folder, "..", "..")
        copy(self, "CMakeLists.txt", root, self.export_sources_folder)
        copy(self, "LICENSE", root, self.export_sources_folder)
        for folder in ("libclient", "broker-ref", "tools", "packaging"):
            copy(
                self,
                "*",
                os.path.join(root, folder),
                os.path.join(self.export_sources_folder, folder),
                excludes=["*.pyc"],
            )

    def configure(self):
        if self.options.shared:
            self.options.rm_safe("fPIC")

    def layout(self):
        cmake_layout(self)

    def requirements(self):
        for reference in (
            "fmt/10.2.1",
            "libdeflate/1.19",
            "lz4/1.9.4",
            "openssl/[>=3.0 <4]",
            "re2/20230301",
            "snappy/1.1.10",
            "zlib/[>=1.2.11 <2]",
            "zstd/1.5.5",
        ):
            self.requires(reference)
        for reference in ("asio/1.28.1", "nlohmann_json/3.11.3", "tl-expected/1.1.0"):  # not exposed by our headers
            self.requires(reference, visible=False)
        if self.options.with_broker or self.options.with_tools:
            self.requires("cli11/2.3.2", visible=False)
            self.requires("xxhash/0.8.2", visible=False)
            self.requires("cpp-httplib/0.14.1", visible=False)
            self.requires("prometheus-cpp/1.1.0", visible=False, options={"with_pull": False, "with_push": False})
        if self.options.with_serdes or self.options.with_tools:
            self.requires("valijson/1.0.2", visible=False)
        if self.options.with_tools:
            self.requires("protobuf/3.21.12")

    def validate(self):
        check_min_cppstd(self, 20)
        if self.settings.os != "Linux":
            raise ConanInvalidConfiguration("Klamm runs on Linux only")

    def generate(self):
        toolchain = CMakeToolchain(self)
        toolchain.cache_variables.update(
            {
                "KLAMM_LIBRARIES": "shared" if self.options.shared else "static",
                "KLAMM_BUILD_BROKER": bool(self.options.with_broker),
                "KLAMM_BUILD_SERDES": bool(self.options.with_serdes),
                "KLAMM_BUILD_TOOLS": bool(self.options.with_tools),
                "KLAMM_BUILD_TESTS": False,
                "KLAMM_BUILD_EXAMPLES": False,
                "KLAMM_BUILD_BINDINGS": False,
            }
        )
        toolchain.generate()
        CMakeDeps(self).generate()
        PkgConfigDeps(self).generate()

    def build(self):
        cmake = CMake(self)
        cmake.configure()
        cmake.build()

    def package(self):
        copy(self, "LICENSE", self.source_folder, os.path.join(self.package_folder, "licenses"))
        CMake(self).install()
        for folder in (("lib", "cmake"), ("lib", "pkgconfig")):  # Conan's generators write their own
            rmdir(self, os.path.join(self.package_folder, *folder))

    def package_info(self):
        self.cpp_info.set_property("cmake_file_name", "klamm")
        client = self.cpp_info.components["client"]
        client.set_property("cmake_target_name", "klamm::klamm")
        client.set_property("pkg_config_name", "klamm")
        client.libs = ["klamm"]
        client.system_libs = ["m", "pthread"]
        needed = [
            "fmt::fmt",
            "libdeflate::libdeflate",
            "lz4::lz4",
            "openssl::ssl",
            "re2::re2",
            "snappy::snappy",
            "zlib::zlib",
            "zstd::zstd",
        ]
        inside = ["asio::asio", "nlohmann_json::nlohmann_json", "tl-expected::tl-expected"]
        if self.options.with_broker or self.options.with_tools:
            inside += ["cli11::cli11", "xxhash::xxhash", "cpp-httplib::cpp-httplib", "prometheus-cpp::prometheus-cpp"]
        client.requires = needed + inside
        if self.options.with_broker:
            self._add_component("broker", "client")
        if self.options.with_serdes or self.options.with_tools:
            self._add_component("serdes", "client", "valijson::valijson")
        if self.options.with_tools:
            self._add_component("registry", "serdes", "protobuf::libprotobuf")

    def _add_component(self, name, *requires):
        component = self.cpp_info.components[name]
        component.set_property("cmake_target_name", f"klamm::{name}")
        component.set_property("pkg_config_name", f"klamm_{name}")
        component.libs = [f"klamm_{name}"]
        component.requires = list(requires)
