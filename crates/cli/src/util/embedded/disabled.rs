//! Uninhabited stand-ins for a build without the feature `fake`.

use confd_ha::{Builder, Error};

use super::Demo;
use crate::util::failure::Failure;

const DISABLED: &str = "--embedded is unavailable: quorate was built without the feature `fake`";

#[derive(Debug)]
pub(crate) enum Embedded {}

impl Embedded {
    pub(crate) fn start(_has_device: bool) -> Result<Self, Failure> {
        Err(Failure::usage(DISABLED))
    }

    pub(crate) fn service(&self) -> &str {
        match *self {}
    }

    pub(crate) fn flood(&self, _count: u32) {
        match *self {}
    }

    pub(crate) async fn play(&self, _demo: Demo) -> Result<(), Failure> {
        match *self {}
    }
}

#[derive(Debug)]
pub(crate) enum EmbeddedConfd {}

impl EmbeddedConfd {
    pub(crate) async fn start() -> Result<Self, Failure> {
        Err(Failure::usage(DISABLED))
    }

    pub(crate) fn builder(&self) -> Builder {
        match *self {}
    }

    pub(crate) async fn play(&self, _builder: Builder) -> Result<(), Error> {
        match *self {}
    }
}
